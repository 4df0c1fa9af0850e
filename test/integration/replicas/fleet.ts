import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'vitest';
import { nowMs } from '../../bench/failover/watch.js';
import { compiled } from '../../support/compiled.js';
import { until } from '../../support/runs.js';
import type { Entry, Settings } from './program.js';

/** The election timeout, in ms. It is long enough that scheduling delays on a busy machine stay within the asserted bounds. */
export const TIMEOUT = 2_500;
export const PROGRAM = await compiled(new URL('program.ts', import.meta.url));

/** Processes that share one record. Disposing of it kills them and asserts that the whole run was safe. */
export class Fleet implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'raftbeat-replicas-'));
  readonly settings: Settings;
  readonly #children = new Map<number, ChildProcess>();
  readonly #entries: Entry[] = [];

  constructor(url: string) {
    const logFile = join(this.directory, 'log');
    writeFileSync(logFile, '');
    this.settings = { url, name: crypto.randomUUID(), logFile, leaderTimeoutMs: TIMEOUT };
  }

  entries(...types: readonly Entry['type'][]): Entry[] {
    const added = readFileSync(this.settings.logFile, 'utf8').split('\n').slice(this.#entries.length, -1);
    this.#entries.push(...added.map((line) => JSON.parse(line)));
    return this.#entries.filter(({ type }) => types.includes(type));
  }

  /** Waits for the first matching entry. */
  find(type: Entry['type'], matches: (entry: Entry) => boolean = () => true): Promise<Entry> {
    return until(
      () => this.entries(type).find(matches) ?? null,
      () => `${type} in ${JSON.stringify(this.entries('started', 'jobStart', 'warning', 'error'))}`,
    );
  }

  /** Waits for the first leadership that begins after `time`. */
  nextLeader(time = 0): Promise<Entry> {
    return this.find('jobStart', ({ at }) => at > time);
  }

  /** Starts `count` processes together, and returns their pids once all are running. */
  start(count: number, settings: Partial<Settings> = {}): Promise<number[]> {
    const env = { ...process.env, SETTINGS: JSON.stringify({ ...this.settings, ...settings }) };
    const startOne = async (): Promise<number> => {
      const child = spawn(process.execPath, [PROGRAM], {
        env,
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
      });
      this.#children.set(child.pid as number, child);
      child.on('exit', () => this.#children.delete(child.pid as number));
      return (await this.find('started', ({ pid }) => pid === child.pid)).pid;
    };
    return Promise.all(Array.from({ length: count }, startOne));
  }

  /** Waits for the processes to exit if the signal ends them. */
  async signal(pids: readonly number[], signal: NodeJS.Signals): Promise<void> {
    const children = pids.flatMap((pid) => this.#children.get(pid) ?? []);
    for (const child of children) child.kill(signal);
    if (signal === 'SIGTERM' || signal === 'SIGKILL')
      await Promise.all(children.map((child) => once(child, 'exit')));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.signal([...this.#children.keys()], 'SIGKILL');
    const [samples, errors] = [this.entries('leading'), this.entries('error')];
    rmSync(this.directory, { recursive: true, force: true });
    expect(errors).toEqual([]);
    // Both an overlap and a repeated or falling token appear as a sample that follows another process's equal or higher token.
    const isStale = ({ pid, since = 0, token = 0 }: Entry): boolean =>
      samples.some(
        (other) =>
          other.at < since && (other.token === token ? other.pid !== pid : Number(other.token) > token),
      );
    expect(samples.filter(isStale)).toEqual([]);
  }
}

/** Requires a new leader after `faultAt`, within two timeouts of `readyAt`. */
export async function expectFailover(fleet: Fleet, faultAt: number, readyAt = nowMs()): Promise<number> {
  const { at, pid } = await fleet.nextLeader(faultAt);
  expect(at - readyAt).toBeLessThan(2 * TIMEOUT);
  return pid;
}
