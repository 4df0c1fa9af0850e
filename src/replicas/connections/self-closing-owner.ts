import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { closeSignalOf } from '../record-client.ts';
import {
  ConnectionOwner,
  type ConnectionRunner,
  type Connector,
  type OwnedConnection,
} from './connection-owner.ts';

/** Longer than the longest interval at which schedules poll their record. */
const IDLE_MS = 90_000;

/**
 * The connection of a `SharedRecord`, which has no `close()` method. It disconnects when its caller has stopped,
 * because a pending TCP connect keeps the process alive even if its socket is unreferenced. It also disconnects
 * when it is idle, instead of replacing its connection forever.
 */
export class SelfClosingOwner<Connection extends OwnedConnection> implements ConnectionRunner<Connection> {
  readonly #owner: ConnectionOwner<Connection>;
  #calls = 0;
  #idleTimer: NodeJS.Timeout | undefined;

  /** @param connector must pass each socket to {@link unreference} */
  constructor(connector: Connector<Connection>) {
    this.#owner = new ConnectionOwner(connector);
  }

  async run<Result>(signal: AbortSignal, work: (connection: Connection) => Promise<Result>): Promise<Result> {
    const closeSignal = closeSignalOf(signal);
    closeSignal?.addEventListener('abort', this.#disconnectIfUnused);
    this.#calls++;
    try {
      return await this.#owner.run(signal, work);
    } finally {
      this.#calls--;
      clearTimeout(this.#idleTimer);
      this.#idleTimer = setTimeout(this.#disconnectIfUnused, IDLE_MS).unref();
      // An application that calls the record directly never says that it has stopped, so any abort counts.
      if ((closeSignal ?? signal).aborted) this.#disconnectIfUnused();
    }
  }

  readonly #disconnectIfUnused = (): void => {
    if (this.#calls === 0) this.#owner.disconnect();
  };
}

/** Lets the process exit while `socket` is open. */
export function unreference(socket: Duplex & Partial<Pick<Socket, 'unref'>>): void {
  socket.unref?.();
  // Node replaces the socket's handle for each further address of the host, and forgets the first unref().
  socket.once('connect', () => socket.unref?.());
}
