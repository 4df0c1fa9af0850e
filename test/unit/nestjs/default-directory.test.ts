import type { RaftNode } from 'raftbeat';
import { ELECTOR, RaftbeatModule } from 'raftbeat/nestjs';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { Application, moduleOf, setEnv } from './application.ts';

/** Boots plain `forRoot()` without `NODE_ENV`, in a new working directory. */
async function boot(directoryIn: (folder: string) => string) {
  const [folder, remove] = await makeDirectory();
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(folder);
  cleanups.push(remove, () => cwd.mockRestore());
  setEnv('NODE_ENV', '');
  setEnv('RAFTBEAT_MEMBERS', 'local');
  setEnv('RAFTBEAT_DATA_DIR', directoryIn(folder));
  const root = moduleOf('AppModule', { imports: [RaftbeatModule.forRoot()] });
  return new Application().bootModule(root);
}

test('outside development, plain forRoot() refuses to create a store in the default directory', async () => {
  await expect(boot(() => '')).rejects.toThrow('RAFTBEAT_DATA_DIR must be an absolute path');
});

test('outside development, plain forRoot() runs a single process with an absolute data directory', async () => {
  const context = await boot((folder) => folder);
  cleanups.push(() => context.close());
  expect(await context.get<RaftNode>(ELECTOR).waitForLeader()).toMatchObject({ ip: 'local' });
});
