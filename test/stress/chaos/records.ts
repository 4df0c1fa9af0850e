import { openSync, readFileSync, writeSync } from 'node:fs';
import type { RegistryOperation } from 'raftbeat/testing';

/** Returns the machine-wide monotonic time, which is comparable across processes. */
export function nowUs(): number {
  return Number(process.hrtime.bigint() / 1_000n);
}

/** The arguments of a registry call. In the journal, a call and its result share an `id`. */
export type RegistryCall = Pick<RegistryOperation, 'type' | 'key'> & {
  readonly value?: string;
  readonly ifTimestamp?: number;
};

/** A journal entry. `at` is in microseconds. */
export type Line = {
  readonly at: number;
} /** A process started. `disk` is the number of times that its disk has been wiped. */ & (
  | { readonly is: 'start'; readonly disk: number }
  /** The node reported being the leader at some moment between `at` and `until`. */
  | { readonly is: 'leads'; readonly token: number; readonly until: number }
  /** The node voted, perhaps for itself. */
  | { readonly is: 'vote'; readonly term: number; readonly candidate: string }
  /** The node sent this term to a peer. */
  | { readonly is: 'term'; readonly term: number }
  /** The node sent heartbeats in this term. */
  | { readonly is: 'beats'; readonly term: number }
  | { readonly is: 'call'; readonly id: number; readonly call: RegistryCall }
  | { readonly is: 'return'; readonly id: number; readonly output: RegistryOperation['output'] }
  | { readonly is: 'error'; readonly code: string; readonly message: string }
);

/** A journal entry before it is written. `Journal.write` adds the time if it is missing. */
export type Entry = Line extends infer Each
  ? Each extends Line
    ? Omit<Each, 'at'> & { at?: number }
    : never
  : never;

/**
 * An append-only log that survives SIGKILL. A killed process may leave its last line incomplete, so each new
 * process first writes a line break and an empty line.
 */
export class Journal {
  readonly #file: number;

  constructor(path: string) {
    this.#file = openSync(path, 'a');
    writeSync(this.#file, '\n\n');
  }

  write(entry: Entry): void {
    writeSync(this.#file, `${JSON.stringify({ at: nowUs(), ...entry })}\n`);
  }
}

export function readLines(path: string): Line[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.flatMap((line, at) =>
    line === '' || (lines[at + 1] === '' && isTorn(line)) ? [] : [JSON.parse(line)],
  );
}

function isTorn(line: string): boolean {
  try {
    JSON.parse(line);
    return false;
  } catch {
    return true;
  }
}
