import { openSync, readFileSync, writeSync } from 'node:fs';
import type { RegistryOperation } from 'raftbeat/testing';

/** Returns microseconds of the clock that all processes of the machine share. */
export function nowUs(): number {
  return Number(process.hrtime.bigint() / 1_000n);
}

/** A call of the registry. Its answer, if there is one, has the same number. */
export type Called = Pick<RegistryOperation, 'type' | 'key'> & {
  readonly value?: string;
  readonly ifTimestamp?: number;
};

/** Something that a process believed, promised or learned; `at` is in microseconds. */
export type Line = { readonly at: number } & (
  | { readonly is: 'start' /** Rises when the disk was emptied. */; readonly disk: number }
  /** It believed that it was leading, at some moment between `at` and `until`. */
  | { readonly is: 'leads'; readonly token: number; readonly until: number }
  /** It voted, perhaps for itself. */
  | { readonly is: 'vote'; readonly term: number; readonly candidate: string }
  /** It sent this term to others. */
  | { readonly is: 'term'; readonly term: number }
  /** It sent beats as the leader of a term. */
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

/**
 * An append-only file of lines that survives the death of its process at any moment. Only the line that was being written may be cut off.
 * Therefore each process begins with an empty line.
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
