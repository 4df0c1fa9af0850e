/** A stored value that rejects writes from an old leader after a newer leader has written. */
export interface Guarded {
  /** Writes `value` and returns true, or returns false if a higher token has already been used. */
  write(token: number, value: string): Promise<boolean>;
  /** Returns the last value and its token, or null if nothing was written. */
  read(): Promise<{ readonly token: number; readonly value: string } | null>;
  close(): Promise<void>;
}
