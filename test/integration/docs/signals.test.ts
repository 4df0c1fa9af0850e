import { once } from 'node:events';
import { request } from 'node:http';
import { connect } from 'node:net';
import { expect, test } from 'vitest';
import { recipesOf } from '../../docs/documents.js';
import { Workspace } from '../../docs/workspace.js';

test('the signal handler of shutdown.md finishes a request and exits, despite a second SIGINT and an unused connection', async () => {
  await using workspace = await Workspace.create();
  const recipe = recipesOf('src/docs/shutdown.md')('await raft.stop();', "$& console.log('stopped');");
  const code = recipe.code.replace("response.end('ok')", "_request.resume().on('end', () => $&)");
  const run = workspace.run([workspace.add({ ...recipe, code })]);
  await run.says(/running the job/);

  await once(connect(Number(workspace.withFreePorts('3000')), '127.0.0.1'), 'connect');
  const upload = request(workspace.withFreePorts('http://127.0.0.1:3000'), {
    method: 'POST',
    headers: { expect: '100-continue' },
    agent: false,
  });
  await once(upload, 'continue');
  run.signal('SIGINT');
  await run.says(/stopped/);
  run.signal('SIGINT');
  const [response] = await once(upload.end(), 'response');
  expect([response.resume().statusCode, await run.ends()]).toEqual([200, 0]);
});
