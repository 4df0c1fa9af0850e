import { RaftError } from '../core/errors.js';
import type { HoldRequest, RaftRequest } from '../core/messages.js';
import type { Clock } from '../runtime/clock.js';
import { decodeHoldReply } from '../wire/decode.js';
import type { HoldReply } from '../wire/replies.js';

export interface DisconnectWatchOptions {
  readonly ip: string;
  readonly clock: Clock;
  /** H: how long to wait before asking a leader again that could not be asked, in ms. */
  readonly heartbeatMs: number;
  /** Asks a peer; rejects when the connection is lost, or after `deadlineMs`. */
  readonly ask: (to: string, request: RaftRequest, deadlineMs?: number) => Promise<unknown>;
  readonly lost: (ip: string) => void;
}

const HELD: HoldReply = { held: true };

/**
 * Notices by a lost connection that another process is gone (section 3, release on disconnect; D17). A follower keeps one request open
 * at its leader, which answers it only when it stops. When that request breaks off, each of them knows that the other one is gone.
 */
export class DisconnectWatch {
  readonly #options: DisconnectWatchOptions;
  readonly #held = new Map<string, (reply: HoldReply | RaftError) => void>();
  /** Rises with each change of the leader, so that late answers of a former leader are recognized. */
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
   * Keeps the request of a follower open. Without `wait` the follower only asks whether that is possible.
   *
   * @param gone aborted if the follower disconnects; undefined if the transport cannot notice that
   * @throws RaftError `UNSUPPORTED` if the transport does not notice lost connections, `NOT_RUNNING` when this peer stops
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

  /** Asks first whether the leader would hold the request. If it cannot be reached at all, no connection was lost. */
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
    // No deadline: if the request timed out, each side would believe that the other process is gone.
    const isLost = await ask(leader, { type: 'hold', ip, wait: true }, Infinity).then(
      isShutdownReply,
      ({ code }: RaftError) => code !== 'TIMEOUT',
    );
    if (isStale()) return;
    if (isLost) lost(leader);
    retry();
  }
}

/** Whether the leader answered that it stops. Any other answer shows that it is alive. */
function isShutdownReply(reply: unknown): boolean {
  try {
    decodeHoldReply(reply);
    return false;
  } catch (error) {
    return (error as RaftError).code === 'NOT_RUNNING';
  }
}
