import { RaftError } from '../core/errors.ts';
import type { HoldRequest, RaftRequest } from '../core/messages.ts';
import type { Clock } from '../runtime/clock.ts';
import { decodeHoldReply } from '../wire/decode.ts';
import type { HoldReply } from '../wire/replies.ts';

export interface DisconnectWatchOptions {
  readonly ip: string;
  readonly clock: Clock;
  /** The delay between retries. */
  readonly heartbeatMs: number;
  /** Sends a request. Rejects on disconnect or after `deadlineMs`. */
  readonly ask: (to: string, request: RaftRequest, deadlineMs?: number) => Promise<unknown>;
  readonly lost: (ip: string) => void;
}

const HELD: HoldReply = { held: true };

/**
 * Detects a crash from a closed connection (see "Release on disconnect" and rule D17 in protocol.md). Each
 * follower keeps a long-poll request open, which the leader answers only when it stops. If the connection
 * drops, each side assumes that the other has died.
 */
export class DisconnectWatch {
  readonly #options: DisconnectWatchOptions;
  readonly #held = new Map<string, (reply: HoldReply | RaftError) => void>();
  /** Incremented on each leader change, to discard late replies from a previous leader. */
  #generation = 0;
  #cancelRetry: () => void = () => {};

  constructor(options: DisconnectWatchOptions) {
    this.#options = options;
  }

  follow(leader: string | null): void {
    this.#generation++;
    this.#cancelRetry();
    if (leader !== null && leader !== this.#options.ip) void this.#hold(leader, this.#generation);
  }

  /**
   * Keeps a follower's long-poll request open. Without `wait`, the request is a probe and returns
   * immediately.
   *
   * @param gone aborted when the follower disconnects
   * @throws RaftError `UNSUPPORTED` if the transport provides no `gone` signal, `NOT_RUNNING` when this node
   *   stops
   */
  async received({ ip, wait }: HoldRequest, gone: AbortSignal | undefined): Promise<HoldReply> {
    if (gone === undefined) throw new RaftError('UNSUPPORTED', 'this transport cannot detect disconnects');
    if (!wait) return HELD;
    this.#held.get(ip)?.(HELD);
    return new Promise((resolve, reject) => {
      const end = (reply: HoldReply | RaftError): void => {
        this.#held.delete(ip);
        gone.removeEventListener('abort', onDisconnect);
        if (reply instanceof RaftError) reject(reply);
        else resolve(reply);
      };
      const onDisconnect = (): void => {
        end(HELD);
        this.#options.lost(ip);
      };
      this.#held.set(ip, end);
      gone.addEventListener('abort', onDisconnect);
      if (gone.aborted) onDisconnect();
    });
  }

  stop(error: RaftError): void {
    this.follow(null);
    for (const end of [...this.#held.values()]) end(error);
  }

  /**
   * Keeps a request open to the leader. It sends a probe first, so that a failure to connect is not mistaken
   * for a dropped connection.
   */
  async #hold(leader: string, generation: number): Promise<void> {
    const { ask, ip, lost, clock, heartbeatMs } = this.#options;
    const isStale = (): boolean => generation !== this.#generation;
    const retry = (): void => {
      if (!isStale())
        this.#cancelRetry = clock.setTimer(() => void this.#hold(leader, generation), heartbeatMs);
    };
    try {
      decodeHoldReply(await ask(leader, { type: 'hold', ip, wait: false }));
    } catch (error) {
      if ((error as RaftError).code !== 'UNSUPPORTED') retry();
      return;
    }
    if (isStale()) return;
    // The request has no deadline, because a timeout would close the connection, which looks like a crash.
    const isLost = await ask(leader, { type: 'hold', ip, wait: true }, Infinity).then(
      isShutdownReply,
      ({ code }: RaftError) => code !== 'TIMEOUT',
    );
    if (isStale()) return;
    if (isLost) lost(leader);
    retry();
  }
}

/** Whether the reply is a `NOT_RUNNING` error. Any other reply proves that the leader is alive. */
function isShutdownReply(reply: unknown): boolean {
  try {
    decodeHoldReply(reply);
    return false;
  } catch (error) {
    return (error as RaftError).code === 'NOT_RUNNING';
  }
}
