/** @module raftbeat/cluster */

import { EventEmitter } from 'node:events';
import { checkOption } from '../core/errors.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import { type Bus, type BusListener, BusTransport } from './bus/bus.ts';
import { type BusMessage, isBusMessage } from './bus/bus-message.ts';

/** The subset of `ChildProcess`, `cluster.Worker` or `process` that the transport needs. */
export interface IpcPort {
  send?(message: object, done?: (error: Error | null) => void): unknown;
  on(event: 'message', listener: (message: unknown) => void): unknown;
  on(event: 'exit' | 'disconnect', listener: () => void): unknown;
  off(event: 'message', listener: (message: unknown) => void): unknown;
}

/** How long an IPC channel may stay full before further messages are dropped, in ms. */
const STUCK_MS = 1_000;

/** Distinguishes our messages from the application's own on the same IPC channel. */
interface Wrapped {
  readonly raftbeat: BusMessage;
}

/** Options for {@link ClusterTransport}. */
export interface ClusterTransportOptions {
  /**
   * The IPC channel to the process that runs the {@link ClusterHub}.
   *
   * @default `process`, the channel to the parent
   */
  readonly port?: IpcPort;
}

/**
 * A transport for `node:cluster` workers or forked child processes. A {@link ClusterHub} in the
 * parent relays their messages. Node ids must be unique but need not be addresses. Process exits
 * are detected immediately, so `releaseOnDisconnect` is supported.
 *
 * All traffic stalls while the parent's event loop is blocked.
 */
export class ClusterTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` if this process has no IPC channel */
  constructor(options: ClusterTransportOptions = {}) {
    checkUnknownOptions('ClusterTransport', options, ['port']);
    const { port = process } = options;
    checkOption(
      'port',
      typeof port?.send === 'function',
      'an IPC channel (start this process with fork() or node:cluster)',
    );
    super(new PortBus(port), true);
  }
}

class PortBus implements Bus {
  readonly #port: IpcPort;
  readonly #sender: IpcSender;
  #listen: (message: unknown) => void = () => {};

  constructor(port: IpcPort) {
    this.#port = port;
    this.#sender = new IpcSender(port);
  }

  async open(_local: string, { onMessage }: BusListener): Promise<void> {
    this.#listen = (message) => isWrapped(message) && onMessage(message.raftbeat);
    this.#port.on('message', this.#listen);
  }

  send(message: BusMessage): void {
    this.#sender.send(message);
  }

  async close(): Promise<void> {
    this.#port.off('message', this.#listen);
  }
}

/**
 * Relays messages between processes that use {@link ClusterTransport}. Create one hub in the
 * parent.
 */
export class ClusterHub {
  readonly #ports = new Map<IpcPort, IpcSender>();

  /** Registers a child process. It is removed automatically when it exits or disconnects. */
  add(port: IpcPort): void {
    if (this.#ports.has(port)) return;
    this.#ports.set(port, new IpcSender(port));
    port.on('message', (message) => {
      if (isWrapped(message)) this.#relay(port, message.raftbeat);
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

  #relay(port: IpcPort, message: BusMessage): void {
    this.#ports.get(port)?.peers.set(message.from, message.process);
    for (const [other, sender] of this.#ports) {
      const isFor = message.to === null || message.to.some((ip) => sender.peers.has(ip));
      if (other !== port && isFor) sender.send(message);
    }
  }

  #remove(port: IpcPort): void {
    const { peers = [] } = this.#ports.get(port) ?? {};
    this.#ports.delete(port);
    for (const [from, process] of peers)
      for (const sender of this.#ports.values()) sender.send({ from, process, to: null, frame: { end: 1 } });
  }
}

/** One end of an in-process channel. */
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

/**
 * Sends messages to one process. If that process stops reading, further messages are dropped, so that the
 * queue for a paused process cannot grow forever.
 */
class IpcSender {
  /**
   * Maps the id of each node in the receiving process to the node's incarnation id, a random id that changes
   * at each start.
   */
  readonly peers: Map<string, string> = new Map();
  readonly #port: IpcPort;
  /** When the channel began to report backpressure, as a `performance.now()` time. */
  #fullSince = Infinity;

  constructor(port: IpcPort) {
    this.#port = port;
  }

  send(raftbeat: BusMessage): void {
    const now = performance.now();
    if (now - this.#fullSince > STUCK_MS) return;
    const onFlushed = (): void => {
      this.#fullSince = Infinity;
    };
    // Sending to an exited process can throw. Treat that as message loss.
    try {
      if (this.#port.send?.({ raftbeat }, onFlushed) === false)
        this.#fullSince = Math.min(this.#fullSince, now);
    } catch {}
  }
}
