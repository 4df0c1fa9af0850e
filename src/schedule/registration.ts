import { checkOption, RaftError } from '../core/errors.ts';
import type { RaftGroup } from '../host/group.ts';
import type { RaftNode } from '../node/node.ts';
import { checkBothInMemory } from '../replicas/memory/record.ts';
import type { SharedRecord } from '../replicas/record.ts';
import { isSameLocation } from '../replicas/record-location.ts';
import type { Replica } from '../replicas/replica.ts';
import { CallLimit } from '../runtime/call-limit.ts';
import type { Clock } from '../runtime/clock.ts';
import type { ScheduleHost } from '../runtime/jobs/schedule-host.ts';
import { RejectionThrottle } from '../runtime/rejection-throttle.ts';
import type { JobFault } from '../wire/metrics-reply.ts';
import { Activation } from './activation.ts';
import type { ResolvedSchedule } from './options.ts';
import { FailedRuns } from './reporting/failed-runs.ts';
import { Reports } from './reporting/reports.ts';
import type { OverdueMemory } from './reporting/suspicion.ts';
import { AbandonedCalls } from './running/abandoned-calls.ts';
import { KeptResult } from './running/kept-result.ts';
import { type LeaseTerms, termsInRecord, termsInRegistry } from './running/lease-terms.ts';
import { Pacer } from './running/pacer.ts';
import { StartupRun } from './running/startup-run.ts';
import { WallTimer } from './running/timers.ts';
import { WritesInDoubt } from './running/writes-in-doubt.ts';
import type { HistoryMode } from './state/recent.ts';
import { RecordStore } from './state/record-store.ts';
import { SeenState } from './state/seen-state.ts';
import { inRegistry, type StateStore } from './state/store.ts';
import type { ScheduleContext } from './types.ts';

/** Anything that can run a schedule. */
export type ScheduleTarget = RaftNode | RaftGroup | Replica;

/** What the schedules of one node or host share. */
export interface Shared {
  readonly timer: WallTimer;
  readonly pacer: Pacer;
  readonly throttle: RejectionThrottle;
  readonly failedRuns: FailedRuns;
  readonly registryWrites: CallLimit;
  readonly records: WeakMap<SharedRecord, RecordStore>;
  /**
   * The latest registration of each schedule name. An entry is removed when its `schedule` call has settled.
   */
  readonly registrations: Map<string, Registration>;
  /** The registrations that a stop has ended, for as long as leased runs remain that may want to control them. */
  readonly stopped: Map<string, Registration>;
  /**
   * For each schedule name, the only runner that may call the job. The runner can belong to an earlier
   * `schedule` call whose job has not ended.
   */
  readonly runners: Map<string, ActiveRunner>;
  readonly abandonedCalls: AbandonedCalls;
  /**
   * For each schedule name, the last write of the run lease that this instance is waiting for. An entry outlives
   * its `schedule` call, or each reload would restart the wait.
   */
  readonly silences: Map<string, Silence>;
  /** By schedule name. An entry outlives its `schedule` call, or each reload would repeat the run. */
  readonly startupRuns: Map<string, StartupRun>;
}

/** The last write of a run lease that this instance has seen, and since when on the monotonic clock. */
interface Silence {
  readonly writeId: string;
  readonly since: number;
}

/** What other `schedule` calls with the same name need from the runner that may call the job. */
export interface ActiveRunner {
  readonly hungFault: JobFault | null;
  readonly overdueMemory: OverdueMemory;
  /** Makes the runner look at its attempt again. */
  update(): void;
  /** See `Attempt.abandonIfDue`. */
  abandonIfDue(): void;
}

/** Represents one `schedule` call, and holds everything that the schedule's runner and controls need. */
export interface Registration extends ResolvedSchedule {
  /** Unlike the option, this includes the default, and is undefined if the schedule has no run lease. */
  readonly runLeaseMs: number | undefined;
  readonly leaseTerms: LeaseTerms;
  readonly job: (context: ScheduleContext) => unknown;
  /** The default depends on the transport, which may not have started when the schedule is registered. */
  readonly currentHistoryMode: () => HistoryMode;
  /** The name of this process in the history. */
  readonly instance: string;
  readonly clock: Clock;
  readonly shared: Shared;
  /**
   * The longest delay that a failover is assumed to cause. It allows for a handover and a few elections.
   */
  readonly failoverMs: number;
  /** The term of the current leader, or null if there is none. */
  readonly leaderTerm: () => number | null;
  /** The latest known term. It also reveals leaders that came and went unnoticed. */
  readonly latestTerm: () => number;
  /** The runner's store. */
  readonly store: StateStore;
  readonly openStore: () => StateStore;
  readonly activation: Activation;
  readonly seen: SeenState;
  /** Shared with the `schedule` call that this one replaces, or a reload would strand a claim. */
  readonly inDoubt: WritesInDoubt;
  readonly kept: KeptResult;
  /** Null without `firstRun: 'at-startup'`. */
  readonly startupRun: StartupRun | null;
  readonly reports: Reports;
  /** See `JobRunner.generation`. */
  readonly generation: number;
  /**
   * Whether the `schedule` call has been aborted or its node has stopped. The job may still be running in
   * either case.
   */
  isOver(): boolean;
  end(): void;
}

/**
 * The limit on concurrent registry writes. It keeps commits small, because every node applies a whole commit
 * in one turn of its event loop.
 */
const MAX_REGISTRY_WRITES = 200;

const DEFAULT_RUN_LEASE_MS = 60_000;

const sharedByHost = new WeakMap<ScheduleHost, Shared>();

/**
 * Registers a schedule on `raft`.
 * @throws RaftError `BAD_OPTION` if the name is already in use, or if there is nowhere to keep the state
 */
export function register(
  raft: ScheduleTarget,
  options: ResolvedSchedule,
  job: Registration['job'],
): Registration {
  const scheduling = raft.internalScheduling;
  const { host, generation, instance, log, registry, namePrefix = '' } = scheduling;
  const { clock, handoverMs, timing } = host.options;
  const name = namePrefix + options.name;
  const previous = sharedByHost.get(host)?.registrations.get(name);
  if (previous?.generation === generation() && !previous.isOver() && previous.signal?.aborted !== true)
    throw new RaftError(
      'BAD_OPTION',
      `name: a schedule named ${JSON.stringify(name)} is already registered. If a development server has reloaded your code, see "Vite" in development.md`,
    );
  const shared = sharedOf(host);
  const openStore = storeOpener(raft, name, options);
  const runLeaseMs = runLeaseOf(host, options);
  const leaseTerms =
    options.record === undefined ? termsInRegistry(scheduling) : termsInRecord(scheduling, runLeaseMs ?? 0);
  const failoverMs = handoverMs + 4 * timing.leaderTimeoutMs;
  const isStatePublic = (): boolean => options.record === undefined && registry?.isPublic() === true;
  const events: { emit(name: 'error', error: RaftError): unknown } = raft;
  const activation = new Activation(host);
  let isOver = false;
  const registration: Registration = {
    ...options,
    name,
    runLeaseMs,
    leaseTerms,
    job,
    currentHistoryMode: () => options.historyMode ?? (isStatePublic() ? 'no-errors' : 'full'),
    instance,
    clock,
    shared,
    failoverMs,
    leaderTerm: () => raft.leader?.term ?? null,
    latestTerm: () => raft.term,
    store: openStore(runLeaseMs),
    openStore: () => openStore(runLeaseMs),
    activation,
    seen: new SeenState(options.calendar, clock, failoverMs, activation),
    inDoubt: previous?.inDoubt ?? new WritesInDoubt(),
    kept: new KeptResult(name, leaseTerms.keptResults),
    startupRun: options.runsAtStartup ? startupRunOf(shared, name, activation) : null,
    reports: new Reports(
      name,
      {
        warn: host.warn,
        onError: (error) => events.emit('error', error),
        log,
        failedRuns: shared.failedRuns,
        clock,
      },
      options.maxAbandoned,
      leaseTerms.stoppedSaveMs,
    ),
    generation: generation(),
    isOver: () => isOver,
    end() {
      isOver = true;
    },
  };
  shared.registrations.set(name, registration);
  return registration;
}

/** @throws RaftError `BAD_OPTION` */
export function checkTarget(raft: ScheduleTarget): void {
  checkOption('raft', raft?.internalScheduling !== undefined, 'a RaftNode, RaftGroup or Replica');
}

export function findRegistration(raft: ScheduleTarget, name: string): Registration | undefined {
  const { host, namePrefix = '' } = raft.internalScheduling;
  const shared = sharedByHost.get(host);
  return shared?.registrations.get(namePrefix + name) ?? shared?.stopped.get(namePrefix + name);
}

/** Removes a registration whose `schedule` call has settled, unless another has replaced it. */
export function unregister(host: ScheduleHost, registration: Registration): void {
  const { name, signal, shared } = registration;
  if (shared.registrations.get(name) !== registration) return;
  shared.registrations.delete(name);
  host.schedules.delete(name);
  const runs = [host.leasedRuns, host.registryRuns];
  if (signal?.aborted === true || runs.every(({ isDrained }) => isDrained)) return;
  if (shared.stopped.size === 0)
    void Promise.all(runs.map((each) => each.drain())).then(() => shared.stopped.clear());
  shared.stopped.set(name, registration);
}

/** Returns the length of the schedule's run lease, or undefined if it has none. */
function runLeaseOf(host: ScheduleHost, { name, runLeaseMs }: ResolvedSchedule): number | undefined {
  // A shorter run lease may not outlast a failover.
  const minMs = 2 * host.options.timing.leaderTimeoutMs;
  if (runLeaseMs === 0) return undefined;
  if (runLeaseMs === undefined) return Math.max(DEFAULT_RUN_LEASE_MS, minMs);
  if (runLeaseMs < minMs)
    host.warn({
      code: 'SUSPICIOUS_VALUE',
      message: `schedule ${JSON.stringify(name)} has a run lease of ${runLeaseMs} ms, which may not outlast a failover; set runLeaseMs to at least ${minMs}`,
    });
  return runLeaseMs;
}

function storeOpener(
  raft: ScheduleTarget,
  name: string,
  { record }: ResolvedSchedule,
): (runLeaseMs: number | undefined) => StateStore {
  const { host, hasRegistry, registry, leaseRecord, instance } = raft.internalScheduling;
  if (record === undefined) {
    if (hasRegistry && registry !== undefined)
      return () => inRegistry(raft as RaftNode, name, sharedOf(host).registryWrites, registry);
    const alternative = hasRegistry === false ? ', or set `registry: true` on every node' : '';
    const method = leaseRecord === undefined ? '' : '. If you use startJobs, call jobs.schedule() instead';
    throw new RaftError(
      'BAD_OPTION',
      `record: schedule ${JSON.stringify(name)} has nowhere to keep its state; pass a record that only this service uses, such as inPostgres(pool, \`\${serviceName}-schedules\`, { schema: 'public' })${alternative}${method}`,
    );
  }
  checkOption(
    'record',
    record !== leaseRecord,
    "a different record from the one that holds the replica's lease",
  );
  checkBothInMemory(name, record, leaseRecord);
  const { records } = sharedOf(host);
  const { clock, timing } = host.options;
  if (!records.has(record) && leaseRecord !== undefined && isSameLocation(record, leaseRecord))
    host.warn({
      code: 'RECORD_MISUSED',
      message: `the record of schedule ${JSON.stringify(name)} has the same name as the replica's lease, and one record cannot hold both. Give the schedules another name, such as "billing-schedules"`,
    });
  const store =
    records.get(record) ?? new RecordStore(record, clock, timing.leaderTimeoutMs, host.warn, instance);
  records.set(record, store);
  return (runLeaseMs) => store.open(name, runLeaseMs);
}

function startupRunOf({ startupRuns }: Shared, name: string, activation: Activation): StartupRun {
  const startupRun = startupRuns.get(name) ?? new StartupRun(activation);
  startupRuns.set(name, startupRun);
  return startupRun;
}

export function sharedOf(host: ScheduleHost): Shared {
  const { clock, timing } = host.options;
  const shared = sharedByHost.get(host) ?? {
    timer: new WallTimer(clock, timing.leaderTimeoutMs),
    pacer: new Pacer(clock),
    throttle: new RejectionThrottle(clock),
    failedRuns: new FailedRuns(host.warn),
    registryWrites: new CallLimit(MAX_REGISTRY_WRITES),
    records: new WeakMap(),
    registrations: new Map(),
    stopped: new Map(),
    runners: new Map(),
    abandonedCalls: new AbandonedCalls(),
    silences: new Map(),
    startupRuns: new Map(),
  };
  sharedByHost.set(host, shared);
  return shared;
}
