import type { PeerProblem } from '../../wire/metrics-reply.ts';
import { decodeVotingStatus, type VotingStatus } from '../../wire/voting-status.ts';
import type { Clock } from '../clock.ts';
import { RpcClient } from '../driving/rpc-client.ts';
import { notRunning, toRaftError } from '../errors.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';

/** A peer's reply to the last poll, or the reason why there was none. */
export type PollResult =
  | { readonly status: VotingStatus; readonly problem: null }
  | { readonly status: null; readonly problem: PeerProblem };

/**
 * Polls peers for their state when an election is overdue, to find out why no leader has been elected.
 * Election messages alone do not show the cause: a denied vote carries no reason, and some nodes send no
 * requests at all (observers, witnesses and nodes that lost their store). The replies to the polls are never
 * passed to the core.
 */
export class PeerPoller {
  readonly #clock: Clock;
  readonly #rpc: RpcClient;
  readonly #maxAgeMs: number;
  readonly #results = new Map<string, { readonly at: number; readonly result: PollResult }>();

  constructor({ transport, clock, timing }: Pick<ResolvedRuntimeOptions, 'transport' | 'clock' | 'timing'>) {
    this.#clock = clock;
    this.#rpc = new RpcClient(transport, clock, timing.leaderTimeoutMs);
    this.#maxAgeMs = 2.5 * timing.leaderTimeoutMs;
  }

  async poll(ip: string): Promise<void> {
    let result: PollResult;
    try {
      result = { status: decodeVotingStatus(await this.#rpc.ask(ip, { type: 'state' })), problem: null };
    } catch (cause) {
      const { code, message } = toRaftError(cause);
      result = {
        status: null,
        problem: { code, message, sinceMs: this.resultOf(ip)?.problem?.sinceMs ?? 0 },
      };
    }
    this.#results.set(ip, { at: this.#clock.now(), result });
  }

  /** Returns null unless `ip` was polled recently. */
  resultOf(ip: string): PollResult | null {
    const last = this.#results.get(ip);
    if (last === undefined) return null;
    const ageMs = this.#clock.now() - last.at;
    if (ageMs > this.#maxAgeMs) return null;
    const { problem } = last.result;
    return problem === null
      ? last.result
      : { status: null, problem: { ...problem, sinceMs: problem.sinceMs + ageMs } };
  }

  stop(): void {
    this.#rpc.abortAll(notRunning('node'));
  }
}
