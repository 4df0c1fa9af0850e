import { serve } from '../../support/worker.ts';
import type { Job } from './job.ts';
import { type Belief, Beliefs, type Heard, Leaders, nowMs } from './watch.ts';

/** Adapts an election library to the benchmark. */
export interface Program {
  readonly start: () => Promise<unknown>;
  /** Whether this process currently claims leadership. */
  readonly leads: () => boolean;
  /**
   * Resolves when all of the process's connections are open. If omitted, the process is ready immediately.
   */
  readonly isReady?: () => Promise<unknown>;
  readonly job?: Job | undefined;
  readonly resign?: () => Promise<unknown>;
  /**
   * Registers a callback that receives the term of each new leader. Terms must increase. Omit this function
   * if the library does not notify followers.
   */
  readonly onLeader?: (heard: (term: number) => void) => void;
  /** Returns message statistics, if they are collected. */
  readonly told?: () => Told;
}

/** A leader's message statistics. */
export interface Told {
  /** The number of heartbeats. */
  readonly beats: number;
  /** The size of the last heartbeat, without transport overhead. */
  readonly beatBytes: number;
  /** The size of the reply to the last heartbeat, without transport overhead. */
  readonly answerBytes: number;
}

export function memberArguments() {
  const [ip = '', ips = '', directory = '', options = '{}'] = process.argv.slice(2);
  return { ip, ips: ips.split(','), directory, options: JSON.parse(options) };
}

/** Exposes the leadership state of `program` to the parent process. */
export function serveMember(program: Program, directory: string): void {
  serve(callsOf(program, directory), directory);
}

function callsOf({ start, leads, isReady, job, resign, onLeader, told }: Program, directory: string) {
  const leaders = new Leaders();
  const beliefs = new Beliefs(leads);
  onLeader?.((term) => leaders.heard(term));
  return {
    start: async () => {
      await start();
    },
    leads: async () => leads(),
    /** Starts recording leadership intervals. */
    watch: async () => beliefs.watch(),
    /** Returns heap usage and message statistics. */
    atRest: async () => {
      globalThis.gc?.();
      return { heapBytes: process.memoryUsage().heapUsed, ...told?.() };
    },
    isReady: async () => {
      await isReady?.();
    },
    crash: async () => job?.crash(directory),
    /** Starts a handover and returns its start time. */
    resign: async () => {
      const at = nowMs();
      await resign?.();
      return at;
    },
    /**
     * Waits until this process becomes the leader at a time later than `at`, and resolves with that time.
     */
    leadsAfter: (at: number): Promise<number> => job?.startsAfter(at) ?? beliefs.beginsAfter(at),
    /**
     * Waits until this process has learned of a leader at a time later than `at`. Resolves with null if the
     * library does not notify followers.
     */
    knowsAfter: async (at: number): Promise<Heard | null> =>
      onLeader === undefined ? null : leaders.after(at),
    /** Returns this process's leadership intervals since the given time. */
    beliefsSince: async (at: number): Promise<readonly Belief[]> => beliefs.since(at),
  };
}

export type MemberCalls = ReturnType<typeof callsOf>;
