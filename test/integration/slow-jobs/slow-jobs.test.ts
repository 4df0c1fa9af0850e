// Gives each documented program a slow job that ignores its signal. The programs keep their real timeouts, so a
// test takes two minutes, mostly waiting. They therefore all run at once.
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, type ExpectStatic, test, vi } from 'vitest';
import { DOCUMENTS } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';
import { until } from '../../support/runs.ts';
import { Fleet, type Observed } from './fleet.ts';
import { PROGRAMS, type Program } from './programs.ts';
import { START, type Started } from './servers.ts';

/** Without a run lease, a new leader would have retried the run within this time. */
const RETRY_MS = 3_000;
/** Longer than the default `handoverMs`, and than the 10 s for which Fastify waits for a hook. */
const SHUTDOWN_MS = 12_000;
const RUN_LEASE_MS = 60_000;

vi.setConfig({ maxConcurrency: PROGRAMS.length });

const servers = new Map<string, Started | null>();
beforeAll(async () => {
  await Promise.all(Object.entries(START).map(async ([name, start]) => servers.set(name, await start())));
});
afterAll(() => Promise.all([...servers.values()].map((server) => server?.end())));

interface Scenario extends Program {
  readonly fleet: Fleet;
  readonly expect: ExpectStatic;
}

/** Sends a signal to the process that has an attempt in progress. Returns that attempt, with the signal's time. */
async function disturb(fleet: Fleet, signal: NodeJS.Signals): Promise<Observed> {
  const attempt = { ...(await fleet.attempt()), atMs: Date.now() };
  attempt.instance.signal(signal);
  return attempt;
}

/** Matches the later events of the other processes. */
const elsewhereAfter = (fault: Observed) => (event: Observed) =>
  event.instance !== fault.instance && event.atMs >= fault.atMs;

async function expectToFinishInPlace({ fleet, expect }: Scenario, fault: Observed): Promise<void> {
  expect(fleet.events('started').filter(elsewhereAfter(fault)).length, fleet.output).toBe(0);
  fleet.finish();
  await fleet.attempt();
  for (const name of ['started', 'completed'] as const)
    expect(fleet.events(name).filter(({ dueMs }) => dueMs === fault.dueMs).length, fleet.output).toBe(1);
}

/** Returns how long the schedule took to go on. */
async function expectTakeover({ fleet, expect, isRetried }: Scenario, fault: Observed): Promise<number> {
  const next = await fleet.event('started', elsewhereAfter(fault));
  expect({ isRetried: next.dueMs === fault.dueMs }, fleet.output).toEqual({ isRetried });
  fleet.finish();
  await fleet.event('completed', elsewhereAfter(fault));
  return next.atMs - fault.atMs;
}

async function pause(scenario: Scenario): Promise<void> {
  const { fleet } = scenario;
  const fault = await disturb(fleet, 'SIGSTOP');
  await until(
    () => fleet.events('elected').at(-1)?.instance !== fault.instance,
    () => `a new leader in\n${fleet.output}`,
  );
  await sleep(RETRY_MS);
  fault.instance.signal('SIGCONT');
  await expectToFinishInPlace(scenario, fault);
}

async function deploy(scenario: Scenario): Promise<void> {
  const { fleet, expect } = scenario;
  const fault = await disturb(fleet, 'SIGTERM');
  await sleep(SHUTDOWN_MS);
  await expectToFinishInPlace(scenario, fault);
  // `stopOnSignals` raises the signal again after the shutdown, so the exit code may be null.
  expect([0, null], fleet.output).toContain(await fault.instance.ends());
  await fleet.replace(fault.instance);
}

async function crash(scenario: Scenario): Promise<void> {
  const { fleet, expect } = scenario;
  const waitMs = await expectTakeover(scenario, await disturb(fleet, 'SIGKILL'));
  expect(waitMs, fleet.output).toBeGreaterThan(0.9 * RUN_LEASE_MS);
}

test.concurrent.for(PROGRAMS)(
  '$name keeps its promises in a pause, a deploy and kill -9',
  async (program, { expect, skip }) => {
    const needed = program.needs.map((name) => servers.get(name));
    skip(needed.includes(null));
    await using workspace = await Workspace.create();
    const fleet = await Fleet.start(
      workspace,
      program,
      Object.assign({}, ...needed.map((server) => server?.env)),
    );
    for (const step of [pause, deploy, crash]) await step({ ...program, fleet, expect });
  },
);

test('the table has every page with a program that schedules work', ({ expect }) => {
  const pages = DOCUMENTS.filter(({ snippets }) => snippets.some(({ code }) => code.includes('schedule(')));
  expect(PROGRAMS.map(({ name }) => name)).toEqual(expect.arrayContaining(pages.map(({ path }) => path)));
});
