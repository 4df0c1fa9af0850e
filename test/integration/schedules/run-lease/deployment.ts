import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Run as StoredRun } from '../../../../src/schedule/state/state.ts';
import { compiled } from '../../../support/compiled.ts';
import { PATIENCE_MS } from '../../../support/patience.ts';
import { Run, until } from '../../../support/runs.ts';
import { createReleasedLease } from '../../records/create.ts';
import { connect } from '../../records/open.ts';
import { type Event, RUN_LEASE_MS, type Settings } from './job.ts';

const REPLICA = await compiled(new URL('replica.ts', import.meta.url));
/** Never due during a test. */
const IN_SIX_MONTHS = `0 0 1 ${((new Date().getMonth() + 6) % 12) + 1} *`;

/** The processes of one service. Several deployments can share a database. */
export class Deployment implements AsyncDisposable {
  readonly #settings: Omit<Settings, 'id'>;
  readonly #program: string;
  readonly #runs: Run[] = [];

  constructor(url: string, { program = REPLICA, runLeaseMs = RUN_LEASE_MS } = {}) {
    const directory = mkdtempSync(join(tmpdir(), 'raftbeat-run-lease-'));
    this.#settings = { url, directory, runLeaseMs, service: crypto.randomUUID(), cron: IN_SIX_MONTHS };
    this.#program = program;
  }

  /** Starts a process. Ids count from 0. */
  async start(settings: Partial<Settings> = {}): Promise<void> {
    const id = this.#runs.length;
    this.#runs.push(new Run([this.#program, JSON.stringify({ ...this.#settings, ...settings, id })]));
    await this.event('ready', (event) => event.id === id);
  }

  /** Starts process 0 and a run on it, and then process 1. */
  async startRun(holder: Partial<Settings> = {}): Promise<void> {
    await createReleasedLease(this.#settings.url, this.#settings.service);
    await this.start(holder);
    await this.event('polling');
    this.process(0).signal('SIGUSR2');
    await this.event('started');
    await this.start();
  }

  process(id: number): Run {
    return this.#runs[id] as Run;
  }

  tellJob(command: 'finish' | 'block'): void {
    writeFileSync(join(this.#settings.directory, command), '');
  }

  get output(): string {
    return this.#runs.map(({ output }) => output).join('---\n');
  }

  events(name: Event['name']): Event[] {
    return this.#runs
      .flatMap(({ stdout }) => stdout.match(/^\{.*\n/gm) ?? [])
      .map((line): Event => JSON.parse(line))
      .filter((event) => event.name === name)
      .toSorted((a, b) => a.atMs - b.atMs);
  }

  event(name: Event['name'], matches: (event: Event) => boolean = () => true): Promise<Event> {
    return until(
      () => this.events(name).find(matches) ?? null,
      () => `${name} ${matches} in\n${this.output}`,
    );
  }

  /** Lets the job end, and returns the result that the database then holds. */
  async finishRun(): Promise<StoredRun> {
    this.tellJob('finish');
    const records = connect(this.#settings.url);
    const record = records.open(`${this.#settings.service}-schedules`);
    const result = async (): Promise<StoredRun | false> => {
      await sleep(200);
      const text = await record.read({ signal: AbortSignal.timeout(PATIENCE_MS) });
      const { run } = JSON.parse(text ?? '').schedules.report;
      return run.result !== 'running' && run;
    };
    return until<StoredRun>(result, () => `a stored result in\n${this.output}`).finally(records.close);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#runs.map((run) => run[Symbol.asyncDispose]()));
    rmSync(this.#settings.directory, { recursive: true, force: true });
  }
}
