/** The subset of `process.stdout` and `process.stderr` that the library uses. */
export interface StandardStream {
  readonly isTTY?: boolean;
  readonly writableLength: number;
  on(event: 'error', listener: () => void): unknown;
  off(event: 'error', listener: () => void): unknown;
}

/** The subset of the Node.js `process` object that the library uses. */
export interface Process {
  readonly pid: number;
  readonly platform: string;
  /** These two exist only in a process that has an IPC channel to its parent. */
  readonly send?: unknown;
  readonly connected?: boolean;
  readonly env?: Readonly<Record<string, string | undefined>>;
  readonly stdout?: StandardStream;
  readonly stderr?: StandardStream;
  emitWarning?(message: string, options: object): void;
  nextTick(callback: () => void): void;
  kill(pid: number, signal: string): unknown;
  exit(code: number): unknown;
  on(event: string, listener: (name: string) => unknown): unknown;
  off(event: string, listener: (name: string) => unknown): unknown;
  listeners(signal: string): readonly unknown[];
}

export function ownProcess(): Process | null {
  const { process } = globalThis as { readonly process?: Process };
  return typeof process?.kill === 'function' ? process : null;
}
