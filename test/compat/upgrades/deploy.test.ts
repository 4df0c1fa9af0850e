// Three real processes are upgraded and rolled back one by one, outside development and with no other change.
import { cpSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, type ExpectStatic, test } from 'vitest';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { freeAddresses } from '../../support/ports.ts';
import { Previous } from '../../support/previous-release.ts';
import { Run, until } from '../../support/runs.ts';
import { hasPostgres, startPostgres } from '../../support/servers/postgres.ts';
import { makeDirectory } from '../../support/temp-directory.ts';

const previous = new Previous();
afterAll(() => previous[Symbol.dispose]());
const OLD = previous.root;
const NEW = fileURLToPath(new URL('../../..', import.meta.url));

interface Setup {
  readonly KIND: 'nodes' | 'hosts' | 'replicas';
  readonly SHARES_SERVER?: string;
  readonly DATABASE_URL?: string;
}

interface Logged {
  readonly event: string;
  readonly value: number;
  readonly at: number;
}

interface Machine {
  readonly directory: string;
  readonly address: string;
  /** The address of the application's server, which answers with the result of `checkVoters`. */
  readonly app: string;
}

class Deployment {
  /** Every process that has run, oldest first. */
  readonly runs: Run[] = [];
  readonly machines: readonly Machine[];
  readonly #running = new Map<Machine, Run>();
  readonly #env: NodeJS.ProcessEnv;

  constructor(setup: Setup, machines: readonly Machine[]) {
    this.machines = machines;
    this.#env = {
      ...setup,
      NODE_ENV: undefined,
      RAFTBEAT_MEMBERS: machines.map(({ address }) => address).join(),
      RAFTBEAT_SECRET: 'c2f1a8d04be97356e0d1b4a7f39c8265',
      RAFTBEAT_TIMEOUT_MS: String(STEADY_TIMEOUT_MS),
    };
  }

  get output(): string {
    return this.runs.map(({ output }) => output).join('\n');
  }

  logged(...events: readonly string[]): readonly Logged[] {
    return this.runs
      .flatMap(({ stdout }) => stdout.match(/^\{.*\}$/gm) ?? [])
      .map((line): Logged => JSON.parse(line))
      .filter(({ event }) => events.includes(event))
      .sort((a, b) => a.at - b.at);
  }

  /** Installs the package in the folder `version`, and starts the service. */
  async start(machine: Machine, version: string): Promise<void> {
    const { directory, address, app } = machine;
    const modules = join(directory, 'node_modules');
    rmSync(modules, { recursive: true, force: true });
    mkdirSync(modules, { recursive: true });
    symlinkSync(version, join(modules, 'raftbeat'));
    symlinkSync(join(NEW, 'node_modules/pg'), join(modules, 'pg'));
    cpSync(new URL('service.mjs', import.meta.url), join(directory, 'service.mjs'));
    const env = {
      ...this.#env,
      RAFTBEAT_ADDRESS: address,
      RAFTBEAT_DATA_DIR: join(directory, 'data'),
      APP_PORT: app.split(':')[1],
    };
    const run = new Run(['service.mjs'], env, directory);
    this.runs.push(run);
    this.#running.set(machine, run);
    await run.says(/"ready"/);
  }

  async stop(machine: Machine): Promise<void> {
    const run = this.#running.get(machine)!;
    run.signal('SIGTERM');
    await run.ends();
  }

  /** Runs the deploy gate with the command of `version`. */
  async gate(version: string): Promise<Run> {
    const addresses = this.machines.map(({ address }) => address);
    const args = [join(version, 'dist/cli/main.js'), 'state', '--voters', '--strict', ...addresses];
    const run = new Run(args, this.#env);
    await run.ends();
    return run;
  }

  /** Waits until the gate passes in the machine's own process, and then with the command of each version. */
  async waitForGate({ app }: Machine): Promise<void> {
    let problems = '';
    const describe = (): string => `the gate: ${problems}\n${this.output}`;
    await until(async () => {
      await delay(200);
      const response = await fetch(`http://${app}/gate`);
      problems = await response.text();
      return response.ok;
    }, describe);
    for (const version of [NEW, OLD])
      await until(async () => {
        const run = await this.gate(version);
        problems = run.output;
        return (await run.ends()) === 0;
      }, describe);
  }
}

/**
 * At the cluster's first start, a run can become due after a follower has registered the schedule, but before
 * the leader has. The follower must report that run, which precedes the first run and every upgrade.
 */
function isFromFirstStart(skip: string, firstRunMs: number): boolean {
  const [, lastSkipped] = skip.match(/(\S+); the leader got this schedule only afterwards/) ?? [];
  return lastSkipped !== undefined && Date.parse(lastSkipped) < firstRunMs;
}

async function upgradeAndRollBack(setup: Setup, expect: ExpectStatic): Promise<void> {
  const [root, remove] = await makeDirectory();
  const addresses = await freeAddresses(6);
  const machines = addresses.slice(0, 3).map((address, at) => ({
    directory: join(root, `machine-${at}`),
    address,
    app: setup.SHARES_SERVER ? address : addresses[at + 3]!,
  }));
  const service = new Deployment(setup, machines);

  async function settle(machine: Machine): Promise<void> {
    if (setup.KIND !== 'replicas') await service.waitForGate(machine);
    const runs = service.logged('run').length;
    const isWorking = (): boolean =>
      service.logged('start', 'end').at(-1)?.event === 'start' &&
      (setup.KIND === 'hosts' || service.logged('run').length > runs);
    await until(isWorking, () => `the jobs\n${service.output}`);
  }

  try {
    await Promise.all(machines.map((machine) => service.start(machine, OLD)));
    await settle(machines[0]!);
    for (const version of [NEW, OLD]) {
      for (const machine of machines) {
        await service.stop(machine);
        await service.start(machine, version);
        await settle(machine);
      }
    }
    for (const machine of machines) await service.stop(machine);

    const jobs = service.logged('start', 'end');
    const tokens = [...new Set(jobs.map(({ value }) => value))].sort((a, b) => a - b);
    expect(tokens.length).toBeGreaterThan(2);
    expect(jobs.map(({ event, value }) => `${event} ${value}`)).toEqual(
      tokens.flatMap((token) => [`start ${token}`, `end ${token}`]),
    );
    // An attempt that a shutdown interrupts may be repeated, but only directly afterwards.
    const runs = service.logged('run').filter(({ value }, at, all) => value !== all[at - 1]?.value);
    expect(runs.map(({ value }) => value - runs[0]!.value)).toEqual(runs.map((_, at) => 1_000 * at));
    expect(service.output).not.toMatch(/BAD_|UNAUTHORIZED|STRANGER|STORE_/);
    const skips = service.output.match(/SCHEDULE_SKIPPED.*/g) ?? [];
    expect(skips.filter((skip) => !isFromFirstStart(skip, runs[0]!.value))).toEqual([]);
    if (setup.KIND === 'nodes')
      for (const { directory, address } of machines)
        expect(readdirSync(join(directory, 'data'))).toContain(`raft-${address.replace(':', '_')}`);
  } finally {
    await Promise.all(service.runs.map((run) => run[Symbol.asyncDispose]()));
    await remove();
  }
}

test.concurrent.for<[string, Setup]>([
  ['nodes', { KIND: 'nodes' }],
  ["nodes on their application's server", { KIND: 'nodes', SHARES_SERVER: '1' }],
  ['hosts', { KIND: 'hosts' }],
  ["hosts on their application's server", { KIND: 'hosts', SHARES_SERVER: '1' }],
])('%s upgrade and roll back with no step', ([, setup], { expect }) => upgradeAndRollBack(setup, expect));

test.skipIf(!(await hasPostgres()))(
  'replicas upgrade and roll back with no step',
  async ({ expect, onTestFinished }) => {
    const postgres = await startPostgres();
    onTestFinished(postgres.end);
    await upgradeAndRollBack({ KIND: 'replicas', DATABASE_URL: postgres.url }, expect);
  },
);
