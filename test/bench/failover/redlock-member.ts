/** A service that acquires a Redlock lock, extends it, and reacquires it if it is lost. */
import { createRequire } from 'node:module';
import { setTimeout as delay } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { Job } from './job.ts';
import { memberArguments, serveMember } from './member.ts';

interface Lock {
  extend(ms: number): Promise<Lock>;
  unlock(): Promise<void>;
}
const Redlock = createRequire(import.meta.url)('redlock') as new (
  clients: readonly object[],
  options: object,
) => { lock(name: string, ms: number): Promise<Lock> };

const RETRY_MS = 50;
const { directory, options } = memberArguments();
const redis = new Redis(options.port);
redis.on('error', () => {});
const redlock = new Redlock([redis], { retryCount: 0 });
let lock: Lock | null = null;
const job = new Job((step) => step.then(() => lock?.unlock()));

async function campaign(): Promise<never> {
  for (;;) {
    lock = await redlock.lock('bench', options.leaseMs).catch(() => null);
    if (lock !== null) job.start();
    while (lock !== null) {
      await delay(options.leaseMs / 2);
      lock = await lock.extend(options.leaseMs).catch(() => null);
    }
    await delay(RETRY_MS);
  }
}

serveMember(
  {
    start: async () => {
      void campaign();
    },
    leads: () => lock !== null,
    job,
  },
  directory,
);
