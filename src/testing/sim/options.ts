import type { CheckName } from './checks.ts';
import type { Fault, FaultKind } from './faults.ts';
import type { SimHostClass, SimNodeClass } from './subjects.ts';

/** Options for {@link simulate}. */
export interface SimOptions {
  /** An integer. The same seed and options reproduce a run exactly. */
  readonly seed: number;
  /** The number of voters, at least 1. @default 3 */
  readonly peers?: number;
  /** The number of observers. @default random: usually 0, sometimes 1 */
  readonly observers?: number;
  /**
   * Virtual hours to simulate, rounded to whole cycles. A cycle lasts 60 election timeouts with faults,
   * followed by 12 without faults. With a registry, the last cycle may be longer.
   * @default 0.01
   */
  readonly hours?: number;
  /** The election timeout in ms. Some seeds vary it per node, by a factor of 0.6 to 1.5. @default 500 */
  readonly leaderTimeoutMs?: number;
  /**
   * The minimum one-way latency in ms. Without faults, the maximum is four times this.
   * @default random: from 0.2 to 3
   */
  readonly latencyMs?: number;
  /** The kinds of fault to inject. @default all */
  readonly faults?: readonly FaultKind[];
  /**
   * An explicit fault schedule, such as all or part of the schedule in a report.
   * @default generated from the seed
   */
  readonly schedule?: readonly Fault[];
  /** The node class to test, such as a subclass or another build of `RaftNode`. @default RaftNode */
  readonly nodes?: SimNodeClass;
  /** Runs hosts with this many groups instead of nodes. Each group is checked separately. @default 0 */
  readonly groups?: number;
  /** The host class to test, such as a subclass or another build of `RaftHost`. @default RaftHost */
  readonly hosts?: SimHostClass;
  /**
   * The maximum clock drift, as a fraction in [0, 1). The nodes assume 0.05, so a larger value can cause
   * split brain.
   * @default 0.05
   */
  readonly clockError?: number;
  /** Enables the registry, with clients that read and write it. @default false */
  readonly registry?: boolean;
  /** Enables `releaseOnDisconnect`. Simulated connections close only when a process exits. @default false */
  readonly releaseOnDisconnect?: boolean;
  /** Gives the transports a `broadcast` method for heartbeats. @default false */
  readonly broadcasts?: boolean;
  /** The checks that may fail without ending the run. Their violations are still reported. @default none */
  readonly allowed?: readonly CheckName[];
  /** Whether the timeline lists each message. @default false */
  readonly traces?: boolean;
}

/** @internal */
export const SIM_OPTION_NAMES: readonly (keyof SimOptions)[] = [
  'seed',
  'peers',
  'observers',
  'hours',
  'leaderTimeoutMs',
  'latencyMs',
  'faults',
  'schedule',
  'nodes',
  'groups',
  'hosts',
  'clockError',
  'registry',
  'releaseOnDisconnect',
  'broadcasts',
  'allowed',
  'traces',
];
