import { RaftError } from '../core/errors.ts';
import { errorField } from '../runtime/errors.ts';

export interface Command {
  readonly usage: string;
  /** One line for the command list. */
  readonly summary: string;
  readonly details: string;
  /**
   * Runs the command and resolves with the exit code.
   *
   * @throws a usage error (see {@link isUsageError}), or a RaftError if the command fails
   */
  readonly run: (args: readonly string[]) => Promise<number>;
}

/** Creates an error that makes the CLI exit with code 2. */
export function usageError(message: string): RaftError {
  return new RaftError('BAD_OPTION', message);
}

/** Recognizes both our own usage errors and those from `parseArgs`. */
export function isUsageError(error: unknown): error is Error {
  if (error instanceof RaftError) return error.code === 'BAD_OPTION';
  return errorField(error, 'code')?.startsWith('ERR_PARSE_ARGS') === true;
}
