import { expect, test } from 'vitest';
import { readSettings } from '../../../src/env/settings.ts';
import { chooseWait } from '../../../src/env/wait.ts';

test('a node without addresses waits for an earlier process, but a cluster member with a warning does not', () => {
  const env = { RAFTBEAT_MEMBERS: '127.0.0.1:1', RAFTBEAT_DATA_DIR: '$HOME' };
  const settings = readSettings(env, {});
  expect(settings.warnings).toHaveLength(1);
  expect(chooseWait(env, settings)).toBeNull();
  for (const local of [{}, { RAFTBEAT_MEMBERS: 'local' }])
    expect(chooseWait(local, readSettings(local, {}))?.advice).toContain('file watcher');
});

test('under pm2, only a cluster member is told to give each worker its own address', () => {
  const adviceFor = (RAFTBEAT_MEMBERS: string) => {
    const env = { RAFTBEAT_MEMBERS, NODE_APP_INSTANCE: '0' };
    return chooseWait(env, readSettings(env, {}))?.advice;
  };
  expect(adviceFor('127.0.0.1:1')).toMatch(/NODE_APP_INSTANCE \(0\).*its own RAFTBEAT_ADDRESS$/);
  expect(adviceFor('local')).toMatch(/Several processes need a list in RAFTBEAT_MEMBERS, or replicas$/);
});
