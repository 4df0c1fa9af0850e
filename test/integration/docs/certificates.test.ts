// Runs the mutual TLS program of security.md in three processes. OpenSSL checks dates against the real clock.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { test } from 'vitest';
import { recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { isInstalled } from '../../support/debian.ts';
import { freeAddresses } from '../../support/ports.ts';
import { until } from '../../support/runs.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { type Sent, send } from '../../support/transports/http.ts';

const FIRST_LIFETIME_MS = 45_000;
const NEW_KEY = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
const CONFIG = `
[signing]
database = index
serial = serial
policy = names
x509_extensions = extensions
[names]
commonName = supplied
[extensions]
subjectAltName = IP:127.0.0.1
`;
const WRITER = `await raft.waitForLeader();
setInterval(() => raft.publish(raft.ip, Date.now()).then(() => console.log('wrote'), (error) => console.log('write failed', error)), 200);
await raft.whileLeader`;

/** Creates a CA, and a certificate that it has signed. */
function issue(cwd: string, name: string, expiresAt: number) {
  const openssl = (line: string) => execFileSync('openssl', line.split(' '), { cwd, stdio: 'pipe' });
  const read = (file: string) => readFileSync(join(cwd, file));
  writeFileSync(join(cwd, 'config'), CONFIG);
  writeFileSync(join(cwd, 'index'), '');
  const end = new Date(expiresAt).toISOString().replace(/[-:T]|\.\d+/g, '');
  openssl(`req -x509 ${NEW_KEY} -subj /CN=${name} -keyout ca.key -out ca.crt`);
  openssl(`req ${NEW_KEY} -subj /CN=node -keyout tls.key -out tls.csr`);
  openssl(
    `ca -batch -config config -name signing -cert ca.crt -keyfile ca.key -md sha256 -create_serial -outdir . -enddate ${end} -in tls.csr -out tls.crt`,
  );
  return { key: read('tls.key'), cert: read('tls.crt'), ca: read('ca.crt') };
}

const recipe = recipesOf('src/docs/security.md');
const withRegistry = recipe('fromEnv({ http:', 'fromEnv({ registry: true, http:');

test.skipIf(!(await isInstalled('openssl'))).concurrent.for([
  { name: 'as written', snippet: recipe('reloadCallback'), writes: false },
  {
    name: 'with writes',
    snippet: { ...withRegistry, code: withRegistry.code.replace('await raft.whileLeader', WRITER) },
    writes: true,
  },
])(
  'three processes replace their CA, outlive their first certificates, and then survive kill -9 ($name)',
  async ({ snippet, writes }, { expect, onTestFinished }) => {
    const [directory, remove] = await makeDirectory();
    onTestFinished(remove);
    await using workspace = await Workspace.create();
    const expiresAt = Date.now() + FIRST_LIFETIME_MS;
    const [first, next] = [
      issue(directory, 'first', expiresAt),
      issue(directory, 'next', expiresAt + 3_600_000),
    ];
    const both = Buffer.concat([first.ca, next.ca]);
    const install = ({ key, cert, ca }: typeof first): void => {
      for (const [name, pem] of Object.entries({ 'tls.key': key, 'tls.crt': cert, 'ca.crt': ca }))
        workspace.write(name, pem.toString());
    };
    install(first);
    const members = await freeAddresses(3);
    const file = workspace.add(snippet);
    const runs = members.map((RAFTBEAT_ADDRESS) =>
      workspace.run([file], { RAFTBEAT_MEMBERS: members.join(), RAFTBEAT_ADDRESS }),
    );
    const output = (): string => runs.map((run) => run.output).join('\n');
    const workers = () => runs.filter(({ stdout }) => stdout.includes('running the job'));
    const everyNode = (outcome: 'fulfilled' | 'rejected', client: Sent) =>
      until(async () => {
        await delay(250);
        const answers = await Promise.allSettled(members.map((ip) => send(ip, '/raft/state', client)));
        return answers.every(({ status }) => status === outcome);
      }, output);
    const leader = await until(() => workers()[0] ?? null, output);

    install({ ...first, ca: both });
    await everyNode('fulfilled', { ...next, ca: both });
    install({ ...next, ca: both });
    await everyNode('fulfilled', next);
    install(next);
    await everyNode('rejected', { ...first, ca: both });
    // The nodes check the expiry every 5 s.
    await delay(expiresAt + 6_000 - Date.now());
    expect(output().match(/running the job/g), output()).toHaveLength(1);
    expect(output()).not.toMatch(/CERTIFICATE_|write failed/);
    expect(runs.every(({ stdout }) => stdout.includes('wrote'))).toBe(writes);

    leader.signal('SIGKILL');
    await until(() => workers().length === 2, output);
  },
);
