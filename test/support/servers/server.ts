import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { freeAddress } from '../ports.js';

/** How a server is started. */
export interface Program {
  readonly name: string;
  readonly args: (port: string) => readonly string[];
  /** @default the current user */
  readonly uid?: number;
}

/**
 * Redis without persistence. By default, a replica would write `dump.rdb` to the working directory.
 */
export const REDIS: Program = {
  name: 'redis-server',
  args: (port) => [
    '--bind',
    '127.0.0.1',
    '--port',
    port,
    '--save',
    '',
    '--appendonly',
    'no',
    '--repl-diskless-load',
    'on-empty-db',
  ],
};

export const NATS: Program = { name: 'nats-server', args: (port) => ['-a', '127.0.0.1', '-p', port] };

/** Without a configuration file, Mosquitto 2 listens only on loopback, and needs no password. */
export const MOSQUITTO: Program = { name: 'mosquitto', args: (port) => ['-p', port] };

/** A server running as a child process. */
export class Server {
  /** `127.0.0.1:port`. */
  readonly address: string;
  readonly #program: Program;
  #process: ChildProcess;

  private constructor(address: string, program: Program) {
    this.address = address;
    this.#program = program;
    this.#process = this.#spawn();
  }

  /** Starts a server, and resolves when it accepts connections. */
  static async start(program: Program): Promise<Server> {
    const server = new Server(await freeAddress(), program);
    await server.#waitForPort();
    return server;
  }

  get port(): number {
    return Number(this.address.split(':')[1]);
  }

  /** Kills the server, and starts it again after `downMs`. */
  async restart(downMs = 0): Promise<void> {
    await this.end();
    if (downMs > 0) await delay(downMs);
    this.#process = this.#spawn();
    await this.#waitForPort();
  }

  /** Freezes the process, whose port still accepts connections, until the result is disposed. */
  stall(): Disposable {
    this.#process.kill('SIGSTOP');
    return { [Symbol.dispose]: () => void this.#process.kill('SIGCONT') };
  }

  /** Tells the server to read its configuration again. */
  reload(): void {
    this.#process.kill('SIGHUP');
  }

  async end(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const ended = once(this.#process, 'exit');
    this.#process.kill('SIGKILL');
    await ended;
  }

  #spawn(): ChildProcess {
    const { name, args, uid } = this.#program;
    return spawn(name, args(String(this.port)), { stdio: 'ignore', ...(uid === undefined ? {} : { uid }) });
  }

  async #waitForPort(): Promise<void> {
    while (!(await acceptsConnections(this.port))) await delay(20);
  }
}

function acceptsConnections(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('error', () => resolve(false));
    socket.once('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}
