// The parts of the `pg` package that raftbeat uses. `@types/pg` does not declare all of them, so each release
// of `pg` needs a test run.
import { type EventEmitter, once } from 'node:events';
import { setImmediate } from 'node:timers/promises';
import { RaftError } from '../../core/errors.ts';

/**
 * A `Pool` from `pg` 8.0.3 or later. `pg-native` works too, except in pipeline mode.
 *
 * raftbeat's own connections use the pool's current settings, its `onConnect` and `verify` hooks, and its
 * `connect` and `remove` listeners. A `maxLifetimeSeconds` below 50 makes them reconnect sooner. If the pool
 * begins a transaction in `connect()`, its `release()` must send `COMMIT` within a second.
 *
 * Failed logins can delay the process's exit. `pool.end()` waits for logins to an unreachable server, so set
 * `connectionTimeoutMillis`. If a password function throws, `pg` leaves the socket open until the server's
 * `authentication_timeout`. With `pg-native`, a login cannot be canceled.
 *
 * Only the pool's shape is declared, so that raftbeat does not depend on `pg`.
 */
export interface PostgresPool {
  /** Runs one statement with parameters. */
  query(text: string, values: string[]): Promise<{ readonly rows: readonly unknown[] }>;
  /** The connection settings. */
  readonly options: object;
}

export interface Pool extends PostgresPool {
  readonly Client: new (options: object) => Client;
  readonly options: {
    readonly connectionTimeoutMillis?: number;
    readonly maxLifetimeSeconds?: number;
    readonly onConnect?: (client: Client) => unknown;
    readonly verify?: (client: Client, done: (error?: unknown) => void) => unknown;
  };
  query(text: string, values?: string[]): Promise<Result>;
  /** This method is missing if the pool is a wrapper that exposes only `query`. */
  connect?(): Promise<PooledClient>;
  /** True as soon as `end()` is called. */
  readonly ending?: boolean;
  /** True once `end()` has finished waiting for the borrowed clients. */
  readonly ended?: boolean;
  readonly idleCount?: number;
  readonly waitingCount?: number;
  listenerCount(event: 'error'): number;
  listeners?(event: 'acquire'): readonly object[];
  on(event: 'error', listener: () => void): unknown;
  on(event: 'acquire', listener: (client: Client) => void): unknown;
  emit(event: 'acquire' | 'connect' | 'remove', client: Client): unknown;
  emit(event: 'release', error: undefined, client: Client): unknown;
}

type ServerEvent = 'readyForQuery' | 'commandComplete' | 'errorMessage';

export interface ServerMessage {
  /** The transaction status, in `readyForQuery`. */
  readonly status?: string;
  /** The command tag, in `commandComplete`. */
  readonly text?: string;
}

export interface Client extends EventEmitter {
  /** A `pg-native` client has neither this field nor `readyForQuery`. */
  readonly connection?: {
    readonly stream: { destroy(): void; unref?(): void };
    on?(event: ServerEvent, listener: (message: ServerMessage) => void): unknown;
    off?(event: ServerEvent, listener: (message: ServerMessage) => void): unknown;
  };
  readonly readyForQuery?: boolean;
  readonly pipeline?: boolean;
  readonly native?: object;
  /** Only recent versions of `pg` have this method. */
  getTransactionStatus?(): string | null;
  connect(): Promise<unknown>;
  query(...args: unknown[]): unknown;
  end(): Promise<void>;
}

export interface PooledClient extends Client {
  release(destroy?: boolean): void;
}

interface Result {
  readonly rows: readonly unknown[];
}

export type Rows = readonly Readonly<Record<string, string | null>>[];

/** Runs SQL, and returns the rows of its last statement. Rejects as soon as `signal` is aborted. */
export type Query = (text: string, signal: AbortSignal) => Promise<Rows>;

export function rowsOf(results: unknown): Rows {
  return ([results].flat().at(-1) as Result).rows as Rows;
}

/** Rejects a client that cannot send several statements in one message, as `bounded` requires. */
export function checkSupported(client: Client): void {
  if (client.native === undefined || client.pipeline !== true) return;
  throw new RaftError(
    'STORE_FAILED',
    'pg-native in pipeline mode cannot send several statements in one query, which raftbeat requires. ' +
      'Give inPostgres a pool without `pipeline: true`, or one that uses the JavaScript driver',
  );
}

/**
 * Waits for any queries that the pool's `connect` listeners have started. `pg` itself does not wait for these
 * queries. Rejects if the connection fails.
 */
export async function untilIdle(client: Client): Promise<void> {
  while (client.readyForQuery === false) {
    await once(client, 'drain');
    // Wait one more event loop turn, because a listener may start a second query when its first query ends.
    await setImmediate();
  }
}
