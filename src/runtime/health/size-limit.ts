import type { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { byteLength } from '../../wire/byte-length.ts';
import { MESSAGE_FRAME_BYTES } from '../../wire/limits.ts';
import type { Clock } from '../clock.ts';

/** Random loss is unlikely to hit this many large messages in a row, and to spare a small one after each. */
const ROUNDS = 5;
const FORGET_AFTER_MS = 120_000;

/** The small requests whose replies are as large as `maxRequestBytes` allows. */
const FETCHES: ReadonlySet<string> = new Set<RaftRequest['type']>(['keys', 'datums']);

/** The failures of one type of request to one peer. */
interface Suspicion {
  readonly rounds: number;
  /** The size of the smallest request that failed, or 0 for a fetch. */
  readonly bytes: number;
  /** When the peer last answered a probe. */
  readonly probedAt: number;
}

export interface SizeLimitHooks {
  readonly clock: Pick<Clock, 'now'>;
  /** Sends a small request, and resolves if it gets any reply. */
  readonly probe: (ip: string) => Promise<unknown>;
  readonly report: (ip: string, type: RaftRequest['type'], message: string) => void;
}

/**
 * Detects a size limit that a transport has not declared. After a large message has failed, a small probe shows
 * whether the peer is merely down. Nothing is measured until a request has failed.
 */
export class SizeLimitWatch {
  readonly #hooks: SizeLimitHooks;
  readonly #suspicions = new Map<string, Suspicion>();
  readonly #probing = new Set<string>();

  constructor(hooks: SizeLimitHooks) {
    this.#hooks = hooks;
  }

  onReply(from: string, request: RaftRequest): void {
    if (this.#suspicions.size === 0) return;
    const key = keyOf(from, request);
    const known = this.#suspicionOf(key);
    if (known !== undefined && bytesOf(request) >= known.bytes) this.#suspicions.delete(key);
  }

  onFailure(to: string, request: RaftRequest, sentAt: number, error: RaftError): void {
    const key = keyOf(to, request);
    // Requests that were in flight together count once, because one outage can fail them all.
    const isCounted = this.#probing.has(key) || sentAt < (this.#suspicionOf(key)?.probedAt ?? -Infinity);
    if (isCounted || error.code === 'NOT_RUNNING') return;
    const isFetch = FETCHES.has(request.type);
    const bytes = isFetch ? 0 : bytesOf(request);
    if (!isFetch && bytes <= MESSAGE_FRAME_BYTES) return;
    this.#probing.add(key);
    const onAnswer = (): void => {
      if (this.#count(key, bytes) >= ROUNDS) this.#hooks.report(to, request.type, describe(to, bytes, error));
    };
    void this.#hooks
      .probe(to)
      .then(onAnswer, () => this.#suspicions.delete(key))
      .finally(() => this.#probing.delete(key));
  }

  /** Records a failure after which the peer has answered a probe, and returns how many there have been. */
  #count(key: string, bytes: number): number {
    const known = this.#suspicionOf(key) ?? { rounds: 0, bytes };
    const rounds = known.rounds + 1;
    this.#suspicions.set(key, {
      rounds,
      bytes: Math.min(bytes, known.bytes),
      probedAt: this.#hooks.clock.now(),
    });
    return rounds;
  }

  #suspicionOf(key: string): Suspicion | undefined {
    const known = this.#suspicions.get(key);
    if (known === undefined || this.#hooks.clock.now() - known.probedAt < FORGET_AFTER_MS) return known;
    this.#suspicions.delete(key);
    return undefined;
  }
}

function keyOf(ip: string, { type }: RaftRequest): string {
  return `${type} ${ip}`;
}

function bytesOf(request: RaftRequest): number {
  return byteLength(JSON.stringify(request));
}

function describe(ip: string, bytes: number, { message }: RaftError): string {
  const what = bytes === 0 ? `large replies from ${ip}` : `large requests to ${ip} (${bytes} bytes)`;
  return `${what} keep failing, although small messages arrive. If the transport limits the size of a message, set its maxRequestBytes on every node. The last error was: ${message}`;
}
