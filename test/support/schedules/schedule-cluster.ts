import type { JobFault, RaftWarning, ScheduleAttempt, ScheduleStatus } from 'raftbeat';
import {
  controlSchedule,
  type ScheduleContext,
  type ScheduleControl,
  type ScheduleOptions,
  type ScheduleTarget,
  schedule,
} from 'raftbeat/schedule';
import { A } from '../constants.ts';
import { NodeCluster, type NodeClusterOptions, type Peer } from '../virtual/node-cluster.ts';
import { World } from '../virtual/time.ts';

/** The wall clock at virtual time 0: 2023-11-14T22:13:20Z. */
export const START: number = new World().host().wallNow();
export const EVERY_SECOND = '* * * * * *';
export const HOUR = 3_600_000;
export const DAY: number = 24 * HOUR;

export interface Attempt extends ScheduleContext {
  readonly name: string;
  readonly ip: string;
  /** The virtual time at which the attempt started. */
  readonly at: number;
}

export type Job = (context: ScheduleContext, peer: Peer) => unknown;

/**
 * A cluster of nodes that have a registry and run on virtual time. It records every attempt of their
 * schedules.
 */
export class ScheduleCluster extends NodeCluster {
  readonly attempts: Attempt[] = [];
  readonly warnings: RaftWarning[] = [];

  constructor(members: readonly string[] = [A], options: NodeClusterOptions = {}) {
    super(members, { registry: true, heartbeatMs: 250, ...options });
    for (const { node } of this.peers) node.on('warning', (warning) => void this.warnings.push(warning));
  }

  /**
   * Registers a schedule. By default, it is named `report`, runs every ten seconds and is registered on all
   * nodes.
   */
  async add(options: Partial<ScheduleOptions> = {}, job?: Job, peers = this.peers): Promise<void> {
    const all = { name: 'report', cron: '*/10 * * * * *', ...options };
    await Promise.all(
      peers.map((peer) =>
        schedule(peer.node, all, (context) => {
          this.attempts.push({ ...context, name: all.name, ip: peer.ip, at: this.now });
          return job?.(context, peer);
        }),
      ),
    );
  }

  /** Starts the nodes if necessary, and advances virtual time to `seconds`. */
  async runTo(seconds: number): Promise<void> {
    if (this.now === 0) await this.start();
    await this.advance(seconds * 1_000 - this.now);
  }

  /** Advances virtual time until `promise` settles. */
  async finish<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    await this.until(() => isSettled, 30_000);
    return promise;
  }

  /**
   * Stops the node of a one-node cluster for `downMs`, and starts it again. The test must then register its
   * schedules again.
   */
  async restart(downMs: number): Promise<void> {
    await this.finish(this.node(A).stop());
    await this.advance(downMs);
    await this.start();
  }

  get leader(): Peer {
    return this.peer(this.leaders[0] ?? 'leader');
  }

  /** Returns the `scheduledAt` of each attempt, in seconds since `START`. */
  ticks(name = 'report'): number[] {
    return this.attempts
      .filter((each) => each.name === name)
      .map(({ scheduledAt }) => (scheduledAt.getTime() - START) / 1_000);
  }

  warned(code: RaftWarning['code']): string[] {
    return this.warnings.filter((warning) => warning.code === code).map(({ message }) => message);
  }

  /** The controls of the `report` schedule on the first node. */
  get control(): ScheduleControl {
    return controlSchedule(this.node(A), 'report');
  }

  /** The status of the first schedule on the first node. */
  get status(): ScheduleStatus | undefined {
    return this.node(A).metrics().schedules?.[0];
  }

  /** The history of the first schedule on the first node. */
  get history(): readonly ScheduleAttempt[] {
    return attemptsOn(this.node(A));
  }

  faults({ node }: Peer = this.peer(A)): readonly JobFault[] {
    return node.metrics().health.jobFaults;
  }

  get errorMessages(): string[] {
    return this.peers.flatMap(({ errors }) => errors.map(({ message }) => message));
  }

  get errorCodes(): string[] {
    return this.peers.flatMap(({ errors }) => errors.map(({ code }) => code));
  }
}

/** Returns the history of the first schedule of a node, group or replica. */
export function attemptsOn(raft: object): readonly ScheduleAttempt[] {
  const [first] = (raft as ScheduleTarget).internalScheduling.host.schedules.values();
  return first?.attempts() ?? [];
}

export const delay = ({ host }: Peer, ms: number): Promise<void> =>
  new Promise((done) => void host.setTimer(done, ms));
export const hang = (): Promise<never> => new Promise(() => {});
export const fail = (): Promise<never> => Promise.reject(new Error('mail server is down'));
/** A job that never finishes, and rejects when its signal is aborted. */
export const untilAborted = ({ signal }: ScheduleContext): Promise<never> =>
  new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
/** Returns the wall-clock time after `seconds` of virtual time. */
export const wallMs = (seconds: number): number => START + seconds * 1_000;
export const iso = (seconds: number): string => new Date(wallMs(seconds)).toISOString();
