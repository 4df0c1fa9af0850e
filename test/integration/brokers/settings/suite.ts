// Runs a broker's program as a cluster of one, with the values that people give to BUS_URL.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { transformSync } from 'esbuild';
import { expect } from 'vitest';
import { ROOT } from '../../../docs/documents.ts';
import { cleanups } from '../../../support/cleanups.ts';
import { Run, until } from '../../../support/runs.ts';
import { type Program, Server } from '../../../support/servers/server.ts';
import { makeDirectory } from '../../../support/temp-directory.ts';
import { proxyTo } from '../../../support/transports/proxy.ts';

/** A part of every password and token, which no encoding changes. */
export const SECRET = 'hunter2';
export const PASSWORD: string = `${SECRET}/@:#?,%${SECRET}`;
export const LOGIN: string = `billing:${encodeURIComponent(PASSWORD)}`;
export const LEADS: RegExp = /a leads in term/;
export const REFUSED: RegExp = /^Error: BUS_URL must/m;

export const CA: string = join(ROOT, 'test/support/fixtures/tls/ca.crt');
export const CERT: string = join(CA, '../server.crt');
export const KEY: string = join(CA, '../server.key');
export const TRUST: NodeJS.ProcessEnv = { NODE_EXTRA_CA_CERTS: CA };

export class BusProgram {
  readonly #code: string;

  constructor(code: string) {
    this.#code = code;
  }

  static ofExample(path: string): BusProgram {
    const source = readFileSync(join(ROOT, 'examples', path), 'utf8');
    return new BusProgram(transformSync(source, { loader: 'ts' }).code);
  }

  async start(url: string, env: NodeJS.ProcessEnv = {}): Promise<Run> {
    const run = new Run(['--input-type=module', '--eval', this.#code], {
      BUS_URL: url,
      RAFTBEAT_MEMBERS: 'a',
      RAFTBEAT_ADDRESS: 'a',
      RAFTBEAT_DATA_DIR: await temporaryDirectory(),
      RAFTBEAT_SECRET: 'the secret of the examples',
      RAFTBEAT_TIMEOUT_MS: '1000',
      ...env,
    });
    cleanups.push(() => run[Symbol.asyncDispose]());
    return run;
  }

  /** Checks that the program prints `what` and no password before it leads or exits. Returns its output. */
  async expectToSay(what: RegExp, url: string, env?: NodeJS.ProcessEnv): Promise<string> {
    const output = await outputOf(await this.start(url, env), (text) => what.test(text));
    expect(output, url).toMatch(what);
    return output;
  }

  /** Checks that the program exits with `what`, and without printing a password. */
  async expectToFail(what: RegExp, url: string, env?: NodeJS.ProcessEnv): Promise<void> {
    const run = await this.start(url, env);
    expect(await outputOf(run, () => false), url).toMatch(what);
    expect(await run.ends(), url).toBe(1);
  }

  /** Checks that the program opens with a TLS handshake, although the server at `address` offers no TLS. */
  async expectToInsistOnTls(scheme: string, address: string): Promise<void> {
    const proxy = await proxyTo(address);
    let sent = '';
    proxy.passed = (data) => (sent += data.toString('hex'));
    await outputOf(await this.start(`${scheme}://${LOGIN}@${proxy.ip}`), () => sent !== '');
    expect(sent).toMatch(/^1603/);
  }

  /** Runs the program without its imports. That is faster, and no client can dial a host that it has misread. */
  expectToRefuse(url: string): Promise<void> {
    return new BusProgram(this.#code.replace(/^import .*/gm, '')).expectToFail(REFUSED, url);
  }

  /** Checks that the program refuses an unparsable URL, an unknown scheme, and an `ssl` or `tls` parameter. */
  async expectToRefuseMistakes(scheme: string, address: string): Promise<void> {
    for (const url of [
      `${scheme}://billing:${PASSWORD}@${address}`,
      `${scheme}+ssl://${LOGIN}@${address}`,
      `${scheme}://${LOGIN}@${address}?ssl=true`,
      `${scheme}://${LOGIN}@${address}?tls=true`,
      '',
    ])
      await this.expectToRefuse(url);
  }
}

/** Ends the program once it leads, exits or `isDone`, and checks that it has printed no password. */
async function outputOf(run: Run, isDone: (output: string) => boolean): Promise<string> {
  let hasEnded = false;
  void run.ends().then(() => (hasEnded = true));
  await until(
    () => hasEnded || LEADS.test(run.output) || isDone(run.output),
    () => `an outcome in\n${run.output}`,
  );
  await run[Symbol.asyncDispose]();
  expect(run.output).not.toContain(SECRET);
  return run.output;
}

export async function temporaryDirectory(): Promise<string> {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  return directory;
}

export async function serve(program: Program, ...more: string[]): Promise<Server> {
  const server = await Server.start({ ...program, args: (port) => [...program.args(port), ...more] });
  cleanups.push(() => server.end());
  return server;
}
