/** @module raftbeat/cluster */

import { EventEmitter } from 'node:events';
import { checkOption } from '../core/errors.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';
import { type Bus, type BusListener, type BusMessage, BusTransport, isBusMessage } from './shared/bus.js';

/** The part of a `ChildProcess`, a `Worker` of `node:cluster`, or `process` that is used here. */
export interface IpcPort {
  send?(message: object, done?: (error: Error | null) => void): unknown;
  on(event: 'message', listener: (message: unknown) => void): unknown;
  on(event: 'exit' | 'disconnect', listener: () => void): unknown;
  off(event: 'message', listener: (message: unknown) => void): unknown;
}

/** How long a process may read nothing, in ms, before further messages to it are dropped. */
const STUCK_MS = 1_000;

/** Wraps a message between processes, because others may use the same channel. */
interface Wrapped {
  readonly raftbeat: BusMessage;
}

/** The options of a {@link ClusterTransport}. */
export interface ClusterTransportOptions {
  /**
   * The channel to the process with the {@link ClusterHub}.
   *
   * @default `process`, the channel to the parent
   */
  readonly port?: IpcPort;
}

/**
 * Carries requests between the processes of `node:cluster`, or between the children of one process. They go to the parent, where a
 * {@link ClusterHub} passes them on. A peer can have any name, as long as no other has the same. The others notice at once when a process
 * ends, as `releaseOnDisconnect` requires. The danger: while the parent is blocked, no peer hears from any other.
 */
export class ClusterTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` if there is no channel to a parent */
  constructor({ port = process, ...unknown }: ClusterTransportOptions = {}) {
    checkUnknownOptions('ClusterTransport', unknown);
    checkOption(
      'port',
      typeof port?.send === 'function',
      'a channel; start this process by fork() or node:cluster',
    );
    super(new PortBus(port), true);
  }
}

class PortBus implements Bus {
  readonly #port: IpcPort;
  readonly #outlet: Outlet;
  #listen: (message: unknown) => void = () => {};

  constructor(port: IpcPort) {
    this.#port = port;
    this.#outlet = new Outlet(port);
  }

  async open(_local: string, { heard }: BusListener): Promise<void> {
    this.#listen = (message) => isWrapped(message) && heard(message.raftbeat);
    this.#port.on('message', this.#listen);
  }

  send(message: BusMessage): void {
    this.#outlet.send(message);
  }

  async close(): Promise<void> {
    this.#port.off('message', this.#listen);
  }
}

/** Passes messages on between the processes that were added. Create one of these in the parent. */
export class ClusterHub {
  readonly #ports = new Map<IpcPort, Outlet>();

  /** Adds a process, until it ends. */
  add(port: IpcPort): void {
    if (this.#ports.has(port)) return;
    this.#ports.set(port, new Outlet(port));
    port.on('message', (message) => {
      if (isWrapped(message)) this.#pass(port, message.raftbeat);
    });
    port.on('disconnect', () => this.#remove(port));
    port.on('exit', () => this.#remove(port));
  }

  /** Returns a channel for a node in this process: `new ClusterTransport({ port: hub.ownPort() })`. */
  ownPort(): IpcPort {
    const [here, there] = [new OwnPort(), new OwnPort()];
    here.other = there;
    there.other = here;
    this.add(there);
    return here;
  }

  #pass(port: IpcPort, message: BusMessage): void {
    this.#ports.get(port)?.peers.set(message.from, message.process);
    for (const [other, outlet] of this.#ports) {
      const isFor = message.to === null || message.to.some((ip) => outlet.peers.has(ip));
      if (other !== port && isFor) outlet.send(message);
    }
  }

  #remove(port: IpcPort): void {
    const { peers = [] } = this.#ports.get(port) ?? {};
    this.#ports.delete(port);
    for (const [from, process] of peers)
      for (const outlet of this.#ports.values()) outlet.send({ from, process, to: null, frame: { end: 1 } });
  }
}

/** One end of a channel within a process. */
class OwnPort extends EventEmitter implements IpcPort {
  other: OwnPort | null = null;

  send(message: object): void {
    const copy = structuredClone(message);
    setImmediate(() => this.other?.emit('message', copy));
  }
}

function isWrapped(message: unknown): message is Wrapped {
  return (
    typeof message === 'object' && message !== null && 'raftbeat' in message && isBusMessage(message.raftbeat)
  );
}

/** Sends messages to a process, and stops queueing them if it reads nothing, for example because it is paused. */
class Outlet {
  /** The peers in that process, with their process numbers. */
  readonly peers: Map<string, string> = new Map();
  readonly #port: IpcPort;
  /** When the queue of the channel became too long, in ms of `performance.now()`. */
  #fullSince = Infinity;

  constructor(port: IpcPort) {
    this.#port = port;
  }

  send(raftbeat: BusMessage): void {
    const now = performance.now();
    if (now - this.#fullSince > STUCK_MS) return;
    const taken = (): void => {
      this.#fullSince = Infinity;
    };
    // If the process has ended, the message is lost.
    try {
      if (this.#port.send?.({ raftbeat }, taken) === false) this.#fullSince = Math.min(this.#fullSince, now);
    } catch {}
  }
}
