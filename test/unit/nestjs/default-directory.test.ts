import { RaftbeatModule } from 'raftbeat/nestjs';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.js';
import { freeAddress } from '../../support/ports.js';
import { makeDirectory } from '../../support/temp-directory.js';
import { Application, moduleOf, setEnv } from './application.js';

test('in production, plain forRoot() logs that the store in the default directory is empty', async () => {
  const [folder, remove] = await makeDirectory();
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(folder);
  cleanups.push(remove, () => cwd.mockRestore());
  setEnv('NODE_ENV', 'production');
  setEnv('RAFTBEAT_MEMBERS', await freeAddress());
  const app = new Application();
  const context = await app.bootModule(moduleOf('AppModule', { imports: [RaftbeatModule.forRoot()] }));
  await context.close();
  expect(app.logs.filter((line) => line.includes('RAFTBEAT_DATA_DIR is not set'))).toEqual([
    expect.stringContaining(folder),
  ]);
});
