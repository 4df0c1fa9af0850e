import { randomUUID } from 'node:crypto';
import type { ResultSetHeader } from 'mysql2';
import type { Connection } from './connection.ts';
import { DUPLICATE_ENTRY, hasErrno, isConnectionLost } from './errors.ts';
import { insert, SHOW_PROCESSLIST, update } from './sql.ts';

/** A row of the server's process list. */
interface Thread {
  readonly Id: unknown;
  readonly State: unknown;
  readonly Info: unknown;
}

/**
 * Writes one row, and leaves at most one write waiting on the server. No timeout ends a commit that waits for the
 * binary log's disk or for a semi-synchronous standby, and its thread outlives the client. Each retry would
 * therefore take another of the server's connections, until the application could no longer log in.
 */
export class Writer {
  readonly #name: string;
  /** Identifies this writer's statements. A thread id would not: a proxy has its own, and a restart reuses them. */
  readonly #tag = `/* ${randomUUID()} */`;
  #mayBeWaiting = false;

  constructor(name: string) {
    this.#name = name;
  }

  /** Returns whether `next` was stored. Calls must not overlap. */
  async swap(connection: Connection, expected: string | null, next: string): Promise<boolean> {
    if (this.#mayBeWaiting) await this.#rejectIfWaiting(connection);
    try {
      const { affectedRows } = await (expected === null
        ? connection.execute<ResultSetHeader>(insert(this.#tag), this.#name, next)
        : connection.execute<ResultSetHeader>(update(this.#tag), next, this.#name, expected));
      return affectedRows === 1;
    } catch (error) {
      if (hasErrno(error, DUPLICATE_ENTRY)) return false;
      this.#mayBeWaiting = true;
      throw error;
    }
  }

  /**
   * Only a listed write holds back the next one. If a proxy rejects the question, hangs up or never answers, it is
   * not asked again before a write has been tried.
   */
  async #rejectIfWaiting(connection: Connection): Promise<void> {
    this.#mayBeWaiting = false;
    const threads = await connection.query<Thread[]>(SHOW_PROCESSLIST).catch((error: unknown) => {
      if (connection.isClosed || isConnectionLost(error)) throw error;
      return [];
    });
    // A proxy may answer with a bare OK instead of rows.
    const waiting = [threads].flat().find(({ Info }) => String(Info).includes(this.#tag));
    if (waiting === undefined) return;
    this.#mayBeWaiting = true;
    throw new Error(
      `an earlier write is still waiting in MySQL (thread ${waiting.Id}: ${waiting.State}), so raftbeat sends no other until it ends. ` +
        "Check the binary log's disk, and any semi-synchronous standby",
    );
  }
}
