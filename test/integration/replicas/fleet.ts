import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type ExpectStatic, expect as globalExpect } from 'vitest';
import { nowMs } from '../../bench/failover/watch.ts';
import { compiled } from '../../support/compiled.ts';
import { STEADY_TIMEOUT_MS } from '../../support/patience.ts';
import { until } from '../../support/runs.ts';
import type { Entry, Settings } from './program.ts';

/** The election timeout, in ms. */
export const TIMEOUT = STEADY_TIMEOUT_MS;
export const PROGRAM = await compiled(new URL('program.ts', import.meta.url));

/**
 * Replica processes that compete for one lease. Disposing of the fleet kills them, and asserts that
 * leaderships never overlapped and tokens only increased.
 */
export class Fleet implements AsyncDisposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'raftbeat-replicas-'));
  readonly settings: Settings;
  readonly expect: ExpectStatic;
  readonly #children = new Map<number, ChildProcess>();
  readonly #entries: Entry[] = [];

  /** A concurrent test must pass the `expect` of its context. */
  constructor(url: string, expect: ExpectStatic = globalExpect) {
    this.expect = expect;
    const logFile = join(this.directory, 'log');
    writeFileSync(logFile, '');
    this.settings = { url, name: crypto.randomUUID(), logFile, leaderTimeoutMs: TIMEOUT };
  }

  entries(...types: readonly Entry['type'][]): Entry[] {
    const added = readFileSync(this.settings.logFile, 'utf8').split('\n').slice(this.#entries.length, -1);
    this.#entries.push(...added.map((line) => JSON.parse(line)));
    return this.#entries.filter(({ type }) => types.includes(type));
  }

  /**
   * Waits until a process has logged an event of this `type` that satisfies `matches`, and returns the first
   * such event.
   */
  find(type: Entry['type'], matches: (entry: Entry) => boolean = () => true): Promise<Entry> {
    return until(
      () => this.entries(type).find(matches) ?? null,
      () => `${type} in ${JSON.stringify(this.entries('started', 'jobStart', 'warning', 'error'))}`,
    );
  }

  /** Waits until a leader starts its job after `time`. */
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

  /** Sends a signal to the processes. After SIGTERM or SIGKILL, it waits for them to exit. */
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
    this.expect(errors).toEqual([]);
    // A sample is stale if an earlier sample has a higher token. It is also stale if another process reported
    // the same token earlier. This detects both split brain and a reused token.
    const isStale = ({ pid, since = 0, token = 0 }: Entry): boolean =>
      samples.some(
        (other) =>
          other.at < since && (other.token === token ? other.pid !== pid : Number(other.token) > token),
      );
    this.expect(samples.filter(isStale)).toEqual([]);
  }
}

/**
 * Asserts that a new leader is elected after `faultAt` and within two election timeouts of `readyAt`. Returns
 * the new leader's pid. A failover takes up to 1.2 timeouts, which leaves room for a pause of the machine.
 */
export async function expectFailover(fleet: Fleet, faultAt: number, readyAt = nowMs()): Promise<number> {
  const { at, pid } = await fleet.nextLeader(faultAt);
  fleet.expect(at - readyAt).toBeLessThan(2 * TIMEOUT);
  return pid;
}
