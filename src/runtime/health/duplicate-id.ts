import { RaftError } from '../../core/errors.js';
import type { ResolvedOptions } from '../../node/options.js';
import { notRunning } from '../errors.js';
import { RpcClient } from '../rpc-client.js';

type NamesakeOptions = Pick<ResolvedOptions, 'ip' | 'transport' | 'clock' | 'random'>;

/** How long to wait for an answer: a busy machine takes seconds, and as long as there is a leader nobody asks again. */
const DEADLINE_MS = 10_000;

/**
 * Finds out whether another process uses the ip of this peer: it asks that ip, and if there is an answer though the question
 * did not come here, another process gave it.
 */
export class Namesake {
  readonly #ip: string;
  readonly #found: (error: RaftError) => void;
  readonly #requests: RpcClient;
  readonly #id: number;
  #isAsking = false;
  #isOver = false;
  #cameHere = false;

  /** @param found called once, when another process is found */
  constructor({ ip, transport, clock, random }: NamesakeOptions, found: (error: RaftError) => void) {
    this.#ip = ip;
    this.#found = found;
    this.#requests = new RpcClient(transport, clock, DEADLINE_MS);
    this.#id = Math.floor(random() * 2 ** 48);
  }

  /** Must be called with the id of each request for the state of this peer. */
  asked(id: number = this.#id): void {
    if (id === this.#id) this.#cameHere = true;
  }

  /** Asks, unless it is asking already or has found one before. */
  async look(): Promise<void> {
    if (this.#isAsking || this.#isOver) return;
    const ip = this.#ip;
    this.#isAsking = true;
    this.#cameHere = false;
    const reply = await this.#requests.ask(ip, { type: 'peer', id: this.#id }).catch(() => null);
    this.#isAsking = false;
    // A refusal proves nothing: it may come from a proxy in between.
    const isOfPeer = typeof reply === 'object' && reply !== null && 'ip' in reply;
    if (this.#cameHere || this.#isOver || !isOfPeer) return;
    this.#isOver = true;
    this.#found(new RaftError('DUPLICATE_PEER', `another process uses the ip of this peer: ${ip}`, { ip }));
  }

  stop(): void {
    this.#isOver = true;
    this.#requests.abortAll(notRunning('node'));
  }
}
