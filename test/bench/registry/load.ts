import { setTimeout as delay } from 'node:timers/promises';
import { quantile } from '../statistics.ts';

/** The stored size of each value, including the two JSON quotes. */
export const VALUE_BYTES = 100;
/** The number of keys, which are written round-robin. */
const KEYS = 10_000;
/** The backoff after a failed write. */
const PAUSE_MS = 10;

/** The concurrency and duration of a load test. */
export interface Order {
  readonly writers: number;
  readonly ms: number;
}

/** The results of a load test. Times are in ms. */
export interface Load {
  readonly opsPerSecond: number;
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
  readonly errors: number;
  /** The CPU use of the writers' process, in cores. */
  readonly cores: number;
}

/** Runs concurrent writers for `ms`. Each writer waits for one write to finish before it starts the next. */
export async function load(write: (key: string) => Promise<unknown>, { writers, ms }: Order): Promise<Load> {
  const latencies: number[] = [];
  let errors = 0;
  let count = 0;
  const startedAt = performance.now();
  const cpuBefore = process.cpuUsage();
  const writer = async (): Promise<void> => {
    while (performance.now() < startedAt + ms) {
      const at = performance.now();
      try {
        await write(`bench/${count++ % KEYS}`);
        latencies.push(performance.now() - at);
      } catch {
        errors++;
        await delay(PAUSE_MS);
      }
    }
  };
  await Promise.all(Array.from({ length: writers }, writer));
  const seconds = (performance.now() - startedAt) / 1_000;
  const { user, system } = process.cpuUsage(cpuBefore);
  latencies.sort((a, b) => a - b);
  return {
    opsPerSecond: latencies.length / seconds,
    p50: quantile(latencies, 0.5),
    p99: quantile(latencies, 0.99),
    max: quantile(latencies, 1),
    errors,
    cores: (user + system) / 1e6 / seconds,
  };
}
