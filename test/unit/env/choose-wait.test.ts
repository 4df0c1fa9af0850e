import { expect, test } from 'vitest';
import { readSettings } from '../../../src/env/settings.js';
import { chooseWait } from '../../../src/env/wait.js';

test('a development node waits for an earlier process, but a cluster member with a warning does not', () => {
  const env = { RAFTBEAT_ADDRESS: '127.0.0.1:1', RAFTBEAT_MEMBERS: '127.0.0.1:1,' };
  const settings = readSettings(env, {});
  expect(settings.warnings).toHaveLength(1);
  expect(chooseWait(env, settings)).toBeNull();
  expect(chooseWait({}, readSettings({}, {}))?.advice).toContain('file watcher');
});
