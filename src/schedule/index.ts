/** @module raftbeat/schedule */

import { checkOption, RaftError } from '../core/errors.js';
import type { RaftGroup } from '../host/group.js';
import type { RaftNode } from '../node/node.js';
import type { SharedRecord } from '../replicas/record.js';
import type { Replica } from '../replicas/replica.js';
import type { ScheduleHost } from '../runtime/jobs/schedule-host.js';
import {
  type ResolvedSchedule,
  resolveSchedule,
  type ScheduleContext,
  type ScheduleOptions,
} from './options.js';
import { RecordStore } from './record-store.js';
import { Runner } from './runner.js';
import { statusOf } from './state.js';
import { inRegistry, type StateStore } from './store.js';
import { WallTimer } from './timers.js';

export type { ScheduleContext, ScheduleOptions } from './options.js';

/** Anything that can run a schedule. */
export type ScheduleTarget = RaftNode | RaftGroup | Replica;

/** What the schedules of one node or host share. */
interface Shared {
  readonly timer: WallTimer;
  readonly records: WeakMap<SharedRecord, RecordStore>;
}

const sharedByHost = new WeakMap<ScheduleHost, Shared>();

/**
 * Runs `job` on the leader at each time that matches a cron expression. Call it on every node; it requires `croner` 11.0.1 or later.
 * Resolves when the node stops or `signal` aborts. A failing job is reported by an `error` event and does not affect leadership.
 *
 * A run can repeat if its process dies before the result is recorded. Exactly-once needs a job that is idempotent per `scheduledAt`.
 *
 * @throws RaftError `BAD_OPTION` immediately for an invalid option, a duplicate name, or nowhere to keep state; `STORE_FAILED` or
 * `INTERNAL` if the node stops because of a failure
 */
export async function schedule(
  raft: ScheduleTarget,
  options: ScheduleOptions,
  job: (context: ScheduleContext) => unknown,
): Promise<void> {
  checkOption('raft', raft?.scheduling !== undefined, 'a RaftNode, RaftGroup or Replica');
  const resolved = resolveSchedule(options);
  checkOption('job', typeof job === 'function', 'a function', job);
  const { host, namePrefix = '' } = raft.scheduling;
  const { calendar, signal } = resolved;
  const name = namePrefix + resolved.name;
  if (host.schedules.has(name))
    throw new RaftError('BAD_OPTION', `name: a schedule named ${JSON.stringify(name)} is already registered`);
  const store = openStore(raft, name, resolved);
  const events: { emit(name: 'error', error: RaftError): unknown } = raft;
  const onError = (error: RaftError): unknown => events.emit('error', error);
  const runner = new Runner({ ...resolved, name, job, host, store, timer: sharedOf(host).timer, onError });
  host.schedules.set(name, {
    status: () => statusOf(name, calendar, store.peek(), host.options.clock.wallNow()),
  });
  try {
    await raft.whileLeader((leader) => runner.lead(leader), signal === undefined ? {} : { signal });
  } finally {
    host.schedules.delete(name);
    store.close?.();
  }
}

function openStore(raft: ScheduleTarget, name: string, { record, calendar }: ResolvedSchedule): StateStore {
  const { host, hasRegistry, leaseRecord } = raft.scheduling;
  if (record === undefined) {
    if (hasRegistry) return inRegistry(raft as RaftNode, name);
    const alternative = hasRegistry === false ? ', or set `registry: true` on every node' : '';
    throw new RaftError(
      'BAD_OPTION',
      `record: schedule ${JSON.stringify(name)} has nowhere to keep its state; pass a record such as inPostgres(pool, 'schedules')${alternative}`,
    );
  }
  checkOption(
    'record',
    record !== leaseRecord,
    "a different record from the one that holds the replica's lease",
  );
  const { records } = sharedOf(host);
  const { clock, timing } = host.options;
  const store = records.get(record) ?? new RecordStore(record, clock, timing.leaderTimeoutMs);
  records.set(record, store);
  return store.open(name, calendar);
}

function sharedOf(host: ScheduleHost): Shared {
  const { clock, timing } = host.options;
  const shared = sharedByHost.get(host) ?? {
    timer: new WallTimer(clock, timing.leaderTimeoutMs),
    records: new WeakMap(),
  };
  sharedByHost.set(host, shared);
  return shared;
}
