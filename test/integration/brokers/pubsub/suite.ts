import { expect, type TestContext } from 'vitest';
import { cleanups } from '../../../support/cleanups.ts';
import { type Run, runExample, until } from '../../../support/runs.ts';
import { SilentProxy } from '../../../support/servers/silent-proxy.ts';
import { makeDirectory } from '../../../support/temp-directory.ts';

export interface Broker {
  readonly url: string;
  /** What each process prints for a stray message, if anything, and for a crash. @default as `PubSubTransport` */
  readonly symptoms?: { readonly stray?: RegExp; readonly crash: RegExp };
  crash(): Promise<void>;
  recover(): Promise<void>;
  /** Publishes as another application would. */
  publish(topic: string, text: string): Promise<void>;
}

export interface Outage {
  readonly url: string;
  /** What each process prints once the outage has reached it. */
  readonly symptom: RegExp;
  begin(): unknown;
  end(): unknown;
}

/** The name of a file in `examples/pubsub`, or a function that starts another program with the same output. */
export type Example = string | ((env: NodeJS.ProcessEnv) => Run);

const MEMBERS = ['a', 'b', 'c'];
/** The examples wait for up to 5 s. This leaves room for a loaded machine, but not for mqtt.js's default of 30 s. */
const MAX_HANDSHAKE_WAIT_MS = 25_000;

/** Runs three processes of an example through stray or unsigned messages, and broker outages. */
export async function expectToSurvive(example: Example, broker: Broker): Promise<void> {
  const { stray, crash } = broker.symptoms ?? {
    stray: /ignored a message/,
    crash: /could not publish a message: \S|has settled/,
  };
  const runs = await startCluster(example, () => broker.url);

  for (const text of ['hello', '', 'null', '{"order":1}']) await broker.publish('billing-raft', text);
  if (stray !== undefined) await allSay(runs, stray);
  for (const to of MEMBERS) {
    const unsigned = { from: 'd', process: '1', to: [to], frame: { q: 1, m: { type: 'resign' } } };
    await broker.publish('billing-raft', JSON.stringify(unsigned));
  }
  await allSay(runs, /BAD_SIGNATURE.*a message from "d" was ignored/);
  for (const { output } of runs) expect(output).not.toContain('NO_AUTHENTICATION');

  await broker.crash();
  await allSay(runs, crash);
  await allSay(runs, /NO_LEADER/);
  const lastTerm = lastTermOf(runs);
  await broker.recover();
  const { ip, term } = await leaderAfter(lastTerm, runs);

  const leader = runs[MEMBERS.indexOf(ip)]!;
  const others = runs.filter((run) => run !== leader);
  await expectToStop(leader);
  await leaderAfter(term, others);

  await broker.crash();
  await Promise.all(others.map(expectToStop));
}

/** Checks that three processes of an example lose their leader in an outage, and all follow one after it. */
export async function expectToRecover(example: Example, outage: Outage): Promise<void> {
  const runs = await startCluster(example, () => outage.url);
  await outage.begin();
  await allSay(runs, outage.symptom);
  await allSay(runs, /NO_LEADER/);
  const lastTerm = lastTermOf(runs);
  await outage.end();
  await leaderAfter(lastTerm, runs);
  await Promise.all(runs.map(expectToStop));
}

/**
 * Silences every connection of three processes of an example, and leaves the handshakes of their replacements
 * unanswered. Checks that all then follow a new leader. It can run in a concurrent test.
 *
 * @param idleConnections how many connections of a process are replaced only after the others work again
 */
export async function expectToSurviveSilence(
  example: Example,
  url: string,
  context: TestContext,
  idleConnections = 0,
): Promise<void> {
  const proxies = await Promise.all(MEMBERS.map(() => SilentProxy.start(url)));
  for (const proxy of proxies) context.onTestFinished(() => proxy[Symbol.dispose]());
  const runs = await startCluster(example, (at) => proxies[at]!.url, context.onTestFinished);

  await Promise.all(
    proxies.map((proxy, at) => {
      const connections = proxy.silence() - idleConnections;
      return until(
        () => proxy.handshakeWaitsMs.length >= connections,
        () => `${connections} new connections from\n${runs[at]!.output}`,
      );
    }),
  );
  await allSay(runs, /NO_LEADER/);
  const lastTerm = lastTermOf(runs);
  for (const proxy of proxies) proxy.resume();
  await leaderAfter(lastTerm, runs);

  const waitsMs = proxies.flatMap((proxy) => proxy.handshakeWaitsMs);
  context.expect(Math.max(...waitsMs)).toBeLessThan(MAX_HANDSHAKE_WAIT_MS);
  await Promise.all(runs.map(expectToStop));
}

/** Starts a process for each member, and waits for their first leader. */
export async function startCluster(
  example: Example,
  urlOf: (index: number) => string,
  addCleanup: (cleanup: () => Promise<void>) => void = (cleanup) => cleanups.push(cleanup),
): Promise<readonly Run[]> {
  const [directory, remove] = await makeDirectory();
  const start: Example =
    typeof example === 'string' ? (env) => runExample(`pubsub/${example}`, [], env) : example;
  const runs = MEMBERS.map((ip, at) =>
    start({
      BUS_URL: urlOf(at),
      RAFTBEAT_MEMBERS: MEMBERS.join(),
      RAFTBEAT_ADDRESS: ip,
      RAFTBEAT_DATA_DIR: directory,
      RAFTBEAT_SECRET: 'the secret of the examples',
      RAFTBEAT_TIMEOUT_MS: '1000',
    }),
  );
  addCleanup(remove);
  for (const run of runs) addCleanup(() => run[Symbol.asyncDispose]());
  await leaderAfter(0, runs);
  return runs;
}

export async function allSay(runs: readonly Run[], what: RegExp): Promise<void> {
  await Promise.all(runs.map((run) => run.says(what)));
}

export function lastTermOf(runs: readonly Run[]): number {
  return Math.max(...runs.map((run) => leaderOf(run).term));
}

function leaderOf({ stdout }: Run): { readonly ip: string; readonly term: number } {
  const [, ip = '', term = 0] = /(\w+) leads in term (\d+)\n$/.exec(stdout) ?? [];
  return { ip, term: Number(term) };
}

/** Waits until all processes name the same leader, in a term above `term`. */
export function leaderAfter(term: number, runs: readonly Run[]): Promise<ReturnType<typeof leaderOf>> {
  return until(
    () => {
      const leader = leaderOf(runs[0]!);
      return leader.term > term && runs.every((run) => leaderOf(run).term === leader.term) && leader;
    },
    () => `a leader after term ${term} in\n${runs.map(({ output }) => output).join('\n')}`,
  );
}

export async function expectToStop(run: Run): Promise<void> {
  run.signal('SIGTERM');
  expect(await run.ends(), run.output).toBeNull();
}
