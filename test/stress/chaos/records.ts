import { openSync, readFileSync, writeSync } from 'node:fs';
import type { RegistryOperation } from 'raftbeat/testing';

/** Returns the machine-wide monotonic time, which is comparable across processes. */
export function nowUs(): number {
  return Number(process.hrtime.bigint() / 1_000n);
}

/** A registry call. Its result, if any, has the same number. */
export type Called = Pick<RegistryOperation, 'type' | 'key'> & {
  readonly value?: string;
  readonly ifTimestamp?: number;
};

/** A journal entry. `at` is in microseconds. */
export type Line = { readonly at: number } & (
  | { readonly is: 'start' /** Incremented by each wipe. */; readonly disk: number }
  /** It claimed leadership at some moment between `at` and `until`. */
  | { readonly is: 'leads'; readonly token: number; readonly until: number }
  /** It voted, perhaps for itself. */
  | { readonly is: 'vote'; readonly term: number; readonly candidate: string }
  /** It sent this term to others. */
  | { readonly is: 'term'; readonly term: number }
  /** It sent heartbeats in this term. */
  | { readonly is: 'beats'; readonly term: number }
  | { readonly is: 'call'; readonly id: number; readonly call: Called }
  | { readonly is: 'return'; readonly id: number; readonly output: RegistryOperation['output'] }
  | { readonly is: 'error'; readonly code: string; readonly message: string }
);

/** A line without its time, which is added later. */
export type Entry = Line extends infer Each
  ? Each extends Line
    ? Omit<Each, 'at'> & { at?: number }
    : never
  : never;

/** An append-only log that survives SIGKILL. The last line may be torn, so each process starts with a newline. */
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
    line === '' || (lines[at + 1] === '' && isCutOff(line)) ? [] : [JSON.parse(line)],
  );
}

function isCutOff(line: string): boolean {
  try {
    JSON.parse(line);
    return false;
  } catch {
    return true;
  }
}
