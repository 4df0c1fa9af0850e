import { RaftError, type RaftErrorCode } from '../../core/errors.ts';
import type { LeaderLostEvent, MakeLeaderEvent, StateChangeEvent } from '../../core/events.ts';
import type { CommonMetrics, LeaderChange, Tally } from '../../wire/metrics-reply.ts';
import type { Clock } from '../clock.ts';
import { StoreWatch } from '../store/store-watch.ts';
import { RpcStats } from './rpc-stats.ts';

const MAX_CHANGES = 20;

export class OutcomeCounter {
  readonly #tally: Partial<Record<RaftErrorCode | 'ok', number>> = {};

  track<T>(call: Promise<T>): Promise<T> {
    call.then(
      () => count(this.#tally, 'ok'),
      (cause: unknown) => count(this.#tally, cause instanceof RaftError ? cause.code : 'INTERNAL'),
    );
    return call;
  }

  tally(): Tally<RaftErrorCode | 'ok'> {
    return { ...this.#tally };
  }
}

/** The counters of a node or host. They persist across `stop()` and `start()`. */
export class Counters {
  /** When the leader last changed, on the monotonic clock. */
  changedAt = 0;
  readonly store: StoreWatch;
  readonly rpcStats: RpcStats = new RpcStats();
  readonly writes: OutcomeCounter = new OutcomeCounter();
  readonly reads: OutcomeCounter = new OutcomeCounter();
  readonly #ip: string;
  readonly #clock: Clock;
  readonly #errors: Partial<Record<RaftErrorCode, number>> = {};
  readonly #saves = { count: 0, totalMs: 0, longestMs: 0 };
  readonly #changes: LeaderChange[] = [];
  readonly #totals = { leaderChanges: 0, electionsBegun: 0, electionsWon: 0, leadershipsLost: 0 };

  constructor(ip: string, clock: Clock) {
    this.#ip = ip;
    this.#clock = clock;
    this.store = new StoreWatch(clock);
  }

  onEvent(name: string, event: unknown): void {
    if (name === 'error') count(this.#errors, (event as RaftError).code);
    if (name === 'stateChange' && (event as StateChangeEvent).to === 'CANDIDATE')
      this.#totals.electionsBegun++;
    if (name === 'leaderElectFinished') this.#totals.electionsWon++;
    if (name !== 'makeLeader' && name !== 'leaderLost') return;
    const { leader, term } = event as MakeLeaderEvent | LeaderLostEvent;
    const isMade = name === 'makeLeader';
    if (isMade) this.#totals.leaderChanges++;
    else if (leader.ip === this.#ip) this.#totals.leadershipsLost++;
    this.changedAt = this.#clock.now();
    this.#changes.push({ atMs: this.#clock.wallNow(), leader: isMade ? leader.ip : null, term });
    if (this.#changes.length > MAX_CHANGES) this.#changes.shift();
  }

  async timeSave(save: () => Promise<void>): Promise<void> {
    const begunAt = this.#clock.now();
    const end = this.store.begin('save');
    try {
      await save();
    } finally {
      end();
    }
    const ms = this.#clock.now() - begunAt;
    this.#saves.count++;
    this.#saves.totalMs += ms;
    this.#saves.longestMs = Math.max(this.#saves.longestMs, ms);
  }

  get changes(): readonly LeaderChange[] {
    return [...this.#changes];
  }

  /** The counts that nodes and hosts have in common. */
  metrics(): Omit<CommonMetrics, 'ip' | 'isRunning' | 'leaderTimeoutMs'> {
    return {
      ...this.#totals,
      ...this.rpcStats.metrics(),
      saves: { ...this.#saves },
      errors: { ...this.#errors },
    };
  }
}

function count<Name extends string>(tally: Partial<Record<Name, number>>, name: Name): void {
  tally[name] = (tally[name] ?? 0) + 1;
}
