import type { ConnectionRunner } from '../connections/connection-owner.ts';
import type { RecordCallOptions, SharedRecord } from '../record.ts';
import { ValueCache } from '../value-cache.ts';
import type { Connection } from './connection.ts';
import { errorOf, isConnectionLost, isUnsupported } from './errors.ts';
import { SELECT, SELECT_IF_CHANGED } from './sql.ts';
import { Writer } from './writer.ts';

type Work<Result> = (connection: Connection) => Promise<Result>;
type Values = { readonly value: Buffer | null }[];

/** Reads and swaps one row. The methods are bound. */
export class Row implements SharedRecord {
  readonly #connection: ConnectionRunner<Connection>;
  readonly #name: string;
  readonly #writer: Writer;
  readonly #cache = new ValueCache(isUnsupported);

  constructor(connection: ConnectionRunner<Connection>, name: string) {
    this.#connection = connection;
    this.#name = name;
    this.#writer = new Writer(name);
  }

  readonly read = ({ signal }: RecordCallOptions): Promise<string | null> =>
    this.#call(signal, (connection) =>
      this.#cache.read(async (digest) => {
        const [row] = await (digest === undefined
          ? connection.execute<Values>(SELECT, this.#name)
          : connection.execute<Values>(SELECT_IF_CHANGED, digest, this.#name));
        return row && { value: row.value?.toString() ?? null };
      }),
    );

  readonly swap = (expected: string | null, next: string, { signal }: RecordCallOptions): Promise<boolean> =>
    this.#call(signal, async (connection) => {
      const isStored = await this.#writer.swap(connection, expected, next);
      if (isStored) this.#cache.remember(next);
      return isStored;
    });

  #call<Result>(signal: AbortSignal, work: Work<Result>): Promise<Result> {
    return this.#withReconnect(signal, work).catch((error: unknown) => Promise.reject(errorOf(error)));
  }

  /** Repeats `work` once if the connection turns out to be lost, as when the server closed it for being idle. */
  async #withReconnect<Result>(signal: AbortSignal, work: Work<Result>): Promise<Result> {
    let wasConnected = false;
    try {
      return await this.#connection.run(signal, (connection) => {
        wasConnected = true;
        return work(connection);
      });
    } catch (error) {
      if (!wasConnected || !isConnectionLost(error)) throw error;
      const result = await this.#connection.run(signal, work);
      // A repeated swap also fails if the first one was stored, so the outcome is unknown.
      if (result === false) throw error;
      return result;
    }
  }
}
