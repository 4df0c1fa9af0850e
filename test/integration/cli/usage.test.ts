import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, test } from 'vitest';
import { BIN, raftbeat, VERSION } from './kit.ts';

test.each(['--help', '-h'])('`raftbeat %s` lists all commands', async (flag) => {
  const { code, stdout, stderr } = await raftbeat([flag]);
  expect([code, stderr]).toEqual([0, '']);
  for (const command of [
    'demo',
    'state URL...',
    'schedules URL [NAME]',
    'resign URL',
    'members URL',
    'recover ID PATH',
    'witness ID',
  ])
    expect(stdout).toContain(`raftbeat ${command}\n`);
});

test.each(['demo', 'state', 'schedules', 'resign', 'members', 'recover', 'witness'])(
  '`raftbeat %s --help` describes the command and its exit codes',
  async (name) => {
    const { code, stdout, stderr } = await raftbeat([name, '--help']);
    expect([code, stderr]).toEqual([0, '']);
    expect(stdout).toMatch(new RegExp(`^raftbeat ${name}.*\n\n.+\n\n[^]*Exit codes: 0: `));
  },
);

test('--version prints the version of the package', async () => {
  expect(await raftbeat(['--version'])).toEqual({ code: 0, stdout: `${VERSION}\n`, stderr: '' });
});

test.each([
  [[], 'expected a command'],
  [['stat'], "unknown command 'stat'"],
  [['toString'], "unknown command 'toString'"],
  [['demo', 'twice'], "'twice'"],
  [['state'], 'expected the URL of a member'],
  [['state', '--jsn', 'a:1'], "'--jsn'"],
  [['state', 'ftp://a:1'], "'ftp://a:1'"],
  [['state', 'a:1', '--timeout', '0'], '--timeout'],
  [['state', 'a:1', '--timeout', 'soon'], '--timeout'],
  [['state', 'a:1', '--ca', '/nothing/there'], '--ca: ENOENT'],
  [['resign'], 'expected one URL'],
  [['resign', 'a:1', 'b:1'], 'expected one URL'],
  [['resign', 'a:1', '--secret', 'x'], "'--secret'"],
  [['resign', 'a:1', '--secret-file', '/nothing/there'], '--secret-file: ENOENT'],
  [['members'], 'expected one URL'],
  [['members', 'a:1'], 'one of --add, --promote and --remove'],
  [['members', 'a:1', '--add', 'b:1', '--remove', 'c:1'], 'one of --add, --promote and --remove'],
  [['members', 'a:1', '--add', 'b:1', '--add', 'c:1'], 'exactly one of --add'],
  [['members', 'a:1', '--add'], '--add'],
  [
    ['members', 'a:1', '--add', 'b:1', '--priority', 'low'],
    "--priority must be an integer from 0 to 1000, got 'low'",
  ],
  [['members', 'a:1', '--add', 'b:1', '--priority', ''], '--priority must be an integer'],
  [['members', 'a:1', '--add', 'b:1', '--priority', '1001'], '--priority must be an integer'],
  [['members', 'a:1', '--promote', 'b:1', '--priority', '0'], '--priority requires --add'],
  [['members', 'a:1', '--list', '--priority', '0'], '--priority requires --add'],
  [['recover', 'a:1'], 'node id and the path of its store'],
  [['recover', 'a:1', '/nothing/there'], 'ENOENT'],
  [['witness'], 'expected one ID'],
  [['witness', 'a:1', '--members', 'a:1,b:1'], '--members'],
  [['witness', 'a:1', '--members', 'a:1,b:1,c:1'], '--data'],
  [['witness', 'a:1', '--members', 'a:1,b:1,c:1', '--data', 'x', '--preset', 'x'], '--preset'],
])('given the invalid arguments %j, the CLI explains the mistake and exits with 2', async (args, what) => {
  const { code, stdout, stderr } = await raftbeat(args);
  expect([code, stdout]).toEqual([2, '']);
  expect(stderr).toContain(what);
  expect(stderr).not.toContain('    at ');
});

test('the CLI rejects a secret that is too short, and does not print the secret', async () => {
  const { code, stderr } = await raftbeat(['resign', 'a:1'], { RAFTBEAT_SECRET: 'short' });
  expect(code).toBe(2);
  expect(stderr).toContain('at least 16 characters');
  expect(stderr).not.toContain('short\n');
});

test('the CLI exits silently when stdout is a closed pipe', async () => {
  const child = spawn(process.execPath, [BIN, '--help'], { stdio: ['ignore', 'pipe', 'pipe'] });
  child.stdout.destroy();
  const stderr: string[] = [];
  child.stderr.on('data', (data) => stderr.push(String(data)));
  await once(child, 'close');
  expect(stderr).toEqual([]);
});
