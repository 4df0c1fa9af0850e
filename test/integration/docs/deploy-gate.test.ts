import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { readDocument, recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';

const PAGE = 'src/docs/operations.md';

test.skipIf(process.platform === 'win32').each([
  { codes: '1 1 0', status: 0, stdout: '1\n1\n0\n' },
  { codes: '1 2 0', status: 2, stdout: '1\n2\n' },
])('the loop exits with $status if the command exits with $codes', ({ codes, ...result }) => {
  const [, loop] = /```sh\n([\s\S]*?)```/.exec(readDocument(PAGE).text)!;
  const npx = 'npx() { set -- $codes; code=$1; shift; codes=$*; echo $code; return $code; }';
  const script = `codes='${codes}'; ${npx}; sleep() { :; }; ${loop}`;
  expect(spawnSync('sh', ['-ec', script], { encoding: 'utf8' })).toMatchObject(result);
});

test.each([
  { members: '127.0.0.1:7001', answer: /^200 $/ },
  { members: '127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003', answer: /^503 .*did not respond/s },
])('the admin route of the only running node among $members answers $answer', async ({ members, answer }) => {
  await using workspace = await Workspace.create();
  const run = workspace.run([workspace.add(recipesOf(PAGE)('checkVoters'))], {
    RAFTBEAT_ADDRESS: workspace.withFreePorts('127.0.0.1:7001'),
    RAFTBEAT_MEMBERS: workspace.withFreePorts(members),
  });
  const poll = async () => {
    const response = await fetch(workspace.withFreePorts('http://127.0.0.1:3000'));
    return `${response.status} ${await response.text()}`;
  };
  await expect.poll(poll).toMatch(answer);
  run.signal('SIGTERM');
  await run.ends();
});
