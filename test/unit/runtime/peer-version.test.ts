import { expect, test } from 'vitest';
import { checkPeerVersion } from '../../../src/runtime/peer-version.ts';

test('only a peer dependency that cannot work is refused, with its minimum version', () => {
  const check = (isUsable: boolean) => () => checkPeerVersion(isUsable, 'websocket', 'ws', '8.3');
  expect(check(true)).not.toThrow();
  expect(check(false)).toThrow(
    expect.objectContaining({
      code: 'UNSUPPORTED',
      message: 'raftbeat/websocket requires ws 8.3 or later; run `npm install ws@latest`',
    }),
  );
});
