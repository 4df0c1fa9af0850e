/**
 * Shows how the registry survives failures. Three services register themselves and keep publishing orders.
 * Meanwhile, the services are killed and restarted one after another. An observer node prints the
 * registrations, and finally checks that no acknowledged order was lost.
 *
 *     node examples/registry.ts
 */
import { randomBytes } from 'node:crypto';
import { constants } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { type Datum, MemoryStore, RaftNode } from 'raftbeat';
import { HttpTransport } from 'raftbeat/http';
import { freeAddresses } from './registry/addresses.ts';
import { Services } from './registry/services.ts';

/** How long each step may take. */
const TIME_LIMIT_MS = 40_000;
/** The pause between kills and restarts, which leaves time for writes. */
const PAUSE_MS = 300;
const POLL_MS = 20;
/** The number of concurrent reads. */
const READERS = 50;

const [observer = '', ...ips] = await freeAddresses(4);
const members = [...ips.map((ip) => ({ ip })), { ip: observer, observer: true }];
const secret = randomBytes(32).toString('hex');
const services = new Services(ips, members, secret);
const watcher = new RaftNode({
  ip: observer,
  members,
  transport: new HttpTransport({ secret }),
  store: new MemoryStore(),
  registry: true,
});
let waitsFor = '';
let stepTimer: NodeJS.Timeout | undefined;

watcher.listen({ prefix: 'service/' }, (datum, key) => {
  log(datum === null ? `  ${key} is removed` : `  ${key} is ${JSON.stringify(datum.value)}`);
});

async function runScenario(): Promise<readonly string[]> {
  log('starting three services');
  const pids = new Map(services.all.map((service) => [service, service.start()]));
  await watcher.start();
  for (const { ip } of services.all) await until(`${ip} to register`, () => isRegistered(ip));

  for (const service of services.all) {
    await delay(PAUSE_MS);
    const { ip } = service;
    log(`${ip} is killed, pid ${pids.get(service)}${watcher.leader?.ip === ip ? ' (the leader)' : ''}`);
    await service.kill();
    await until(`${ip} to be removed`, () => succeeds(watcher.remove(`service/${ip}`)));
    await delay(PAUSE_MS);
    pids.set(service, service.start());
    log(`${ip} restarted, pid ${pids.get(service)}`);
    await until(`${ip} to register again`, () => isRegistered(ip));
  }

  await delay(PAUSE_MS);
  await Promise.all(services.all.map((service) => service.stopWriting()));
  return lost();
}

/**
 * Returns the keys of acknowledged orders that a linearizable read cannot find. If no order is missing, waits
 * until every service has a local copy of every order.
 */
async function lost(): Promise<readonly string[]> {
  const acknowledged = [...services.acknowledged];
  const missing: string[] = [];
  const reader = async (): Promise<void> => {
    for (let key = acknowledged.pop(); key !== undefined; key = acknowledged.pop()) {
      if ((await read(key)) === null) missing.push(key);
    }
  };
  await Promise.all(Array.from({ length: READERS }, reader));
  if (missing.length > 0) return missing;
  for (const service of services.all) {
    await until(`all orders at ${service.ip}`, async () => {
      const keys = new Set(await service.keys());
      return [...services.acknowledged].every((key) => keys.has(key));
    });
  }
  return [];
}

/** Reads a key, and retries because a read can fail during a failover. */
async function read(key: string): Promise<Datum | null> {
  for (;;) {
    try {
      return await watcher.readDatum(key);
    } catch {
      await delay(POLL_MS);
    }
  }
}

/** Runs the example, and prints the result; returns the exit code. */
async function main(): Promise<number> {
  const interruption = interrupted();
  try {
    const missing = await Promise.race([runScenario(), services.failure, timeLimit(), interruption]);
    if (typeof missing === 'string') return 128 + constants.signals[missing];
    console.log(`\n${services.acknowledged.size} orders acknowledged, ${missing.length} lost`);
    console.log(missing.length === 0 ? 'ok' : `NOT OK: ${missing.join(' ')}`);
    return missing.length === 0 && services.acknowledged.size > 0 ? 0 : 1;
  } catch (error) {
    console.error(`NOT OK: ${error instanceof Error ? error.message : error}`);
    return 1;
  } finally {
    await services.end();
    await watcher.stop();
  }
}

function log(line: string): void {
  console.log(`${(performance.now() / 1_000).toFixed(2).padStart(6)} s  ${line}`);
}

async function isRegistered(ip: string): Promise<boolean> {
  return watcher.getDatum(`service/${ip}`) !== null;
}

function succeeds(attempt: Promise<unknown>): Promise<boolean> {
  return attempt.then(
    () => true,
    () => false,
  );
}

async function until(what: string, condition: () => Promise<boolean>): Promise<void> {
  waitsFor = what;
  stepTimer?.refresh();
  while (!(await condition())) await delay(POLL_MS);
}

async function timeLimit(): Promise<never> {
  await new Promise((resolve) => {
    stepTimer = setTimeout(resolve, TIME_LIMIT_MS);
  });
  throw new Error(`timed out waiting for ${waitsFor}`);
}

/** Resolves with the signal that ends the example early. */
function interrupted(): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, resolve);
  });
}

process.exit(await main());
