import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, fstatSync, openSync, readSync, unlinkSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { freeAddress } from '../ports.ts';
import { until } from '../runs.ts';

/** How much of a failed server's output its error includes. */
const TAIL_BYTES = 16_384;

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
  /** What `waitUntilReady` throws, once the process has ended or failed to spawn. */
  #failure: Error | null = null;

  private constructor(address: string, program: Program) {
    this.address = address;
    this.#program = program;
    this.#process = this.#spawn();
  }

  /** Starts a server, and resolves when it accepts connections. Rejects with its output if it exits first. */
  static async start(program: Program): Promise<Server> {
    const server = new Server(await freeAddress(), program);
    await server.#waitForPort();
    return server;
  }

  get port(): number {
    return Number(this.address.split(':')[1]);
  }

  /**
   * Repeats `probe` until it resolves, and rejects with the server's output if the server exits first. Use it
   * for a server that opens its port before it is ready.
   */
  async waitUntilReady(probe: () => Promise<unknown>): Promise<void> {
    let lastError: unknown;
    const isReady = async (): Promise<boolean> => {
      if (this.#failure) throw this.#failure;
      try {
        await probe();
        return true;
      } catch (error) {
        lastError = error;
        return false;
      }
    };
    await until(isReady, () => `${this.#program.name}: ${lastError}`);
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
    const log = openLog();
    this.#failure = null;
    return spawn(name, args(String(this.port)), { stdio: ['ignore', log, log], uid })
      .on('error', (error) => (this.#failure = error))
      .on('exit', (code, signal) => {
        this.#failure = new Error(`${name} exited with ${code ?? signal} during startup:\n${tailOf(log)}`);
      })
      .on('close', () => closeSync(log));
  }

  #waitForPort(): Promise<void> {
    return this.waitUntilReady(async () => {
      const socket = connect(this.port, '127.0.0.1');
      await once(socket, 'connect');
      socket.destroy();
    });
  }
}

/** Opens a file that disappears when it is closed. A pipe could fill up and stall the server while a test blocks. */
function openLog(): number {
  const path = join(tmpdir(), `raftbeat-server-${crypto.randomUUID()}.log`);
  const log = openSync(path, 'ax+');
  unlinkSync(path);
  return log;
}

function tailOf(log: number): string {
  const buffer = Buffer.alloc(TAIL_BYTES);
  const position = Math.max(0, fstatSync(log).size - TAIL_BYTES);
  return buffer.toString('utf8', 0, readSync(log, buffer, { position }));
}
