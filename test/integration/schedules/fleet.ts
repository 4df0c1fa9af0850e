import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { cleanups } from '../../support/cleanups.ts';
import { type Run, until } from '../../support/runs.ts';

type Launch = (instance: number, env: NodeJS.ProcessEnv) => Run;

/** The processes of a service that is configured by environment variables. They are killed after the test. */
export class Fleet {
  readonly directory: string = mkdtempSync(join(tmpdir(), 'raftbeat-schedules-'));
  readonly #members: readonly string[];
  readonly #launch: Launch;
  readonly #current: Run[] = [];
  readonly #all: Run[] = [];

  constructor(members: readonly string[], launch: Launch) {
    this.#members = members;
    this.#launch = launch;
    cleanups.push(() => rmSync(this.directory, { recursive: true, force: true }));
  }

  start(instance: number): Run {
    const run = this.#launch(instance, {
      RAFTBEAT_MEMBERS: this.#members.join(),
      RAFTBEAT_ADDRESS: this.#members[instance],
      RAFTBEAT_DATA_DIR: join(this.directory, String(instance)),
    });
    cleanups.push(() => run[Symbol.asyncDispose]());
    this.#current[instance] = run;
    this.#all.push(run);
    return run;
  }

  process(instance: number): Run {
    return this.#current[instance] as Run;
  }

  /** Everything that current and former processes have printed. */
  get output(): string {
    return this.#all.map(({ output }) => output).join('---\n');
  }

  until<T>(find: () => Promise<T | false> | T | false | undefined): Promise<T> {
    return until<T>(
      async () => (await find()) ?? false,
      () => `${find} in\n${this.output}`,
    );
  }
}

/**
 * Finds the gaps in a schedule that runs every second. Returns the scheduled times that are missing from
 * `ticks`, between its earliest and its latest time.
 */
export function gapsIn(ticks: readonly number[]): number[] {
  const gaps: number[] = [];
  for (let tick = Math.min(...ticks); tick < Math.max(...ticks); tick += 1_000)
    if (!ticks.includes(tick)) gaps.push(tick);
  return gaps;
}
