import { expect, test } from 'vitest';
import { readSettings } from '../../../src/env/settings.js';
import { chooseWait } from '../../../src/env/wait.js';

test('a node without addresses waits for an earlier process, but a cluster member with a warning does not', () => {
  const env = { RAFTBEAT_MEMBERS: '127.0.0.1:1', RAFTBEAT_DATA_DIR: '$HOME' };
  const settings = readSettings(env, {});
  expect(settings.warnings).toHaveLength(1);
  expect(chooseWait(env, settings)).toBeNull();
  for (const local of [{}, { RAFTBEAT_MEMBERS: 'local' }])
    expect(chooseWait(local, readSettings(local, {}))?.advice).toContain('file watcher');
});
