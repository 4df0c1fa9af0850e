// Keeps a secret out of messages when its assignment has become part of another variable's value.
import { RaftError } from '../core/errors.js';
import type { RaftWarning } from '../runtime/health/warnings.js';
import { type Environment, hiddenVariables, swallowedVariable } from './env-file.js';

const SECRET_ASSIGNMENT = /RAFTBEAT_SECRETS?\s*=/;

const CAUSE =
  'Several variables have probably run together. Set each one separately, and end every line of an env file with LF or CRLF';

/** Drops everything after the first assignment in `text`, because nothing shows where a secret ends. */
export function maskAssignment(text: string): string {
  return text.replace(/(RAFTBEAT_\w+\s*=).*/s, '$1...');
}

/** Replaces an error that quotes a secret's assignment. Its `cause` is dropped, which may quote it too. */
export function maskError<Thrown>(error: Thrown): Thrown | RaftError {
  if (!(error instanceof RaftError) || !SECRET_ASSIGNMENT.test(error.message)) return error;
  // On a terminal, the text after a bare CR would overwrite the name of the variable.
  const message = maskAssignment(error.message).replace(/[\r\n]/g, ' ');
  return new RaftError(error.code, `${message} ${CAUSE}`);
}

/** Warns about each of raftbeat's variables whose value contains a secret's assignment. */
export function mergedVariableWarnings(env: Environment): readonly RaftWarning[] {
  const hidden = [...hiddenVariables(env)].map(([name, { value }]) => [name, value] as const);
  // A value that is exactly the next line of the env file has another cause, and its own messages.
  const visible = Object.entries(env).filter(([, value]) => swallowedVariable(value) === undefined);
  return [...visible, ...hidden]
    .filter(([name, value = '']) => /^RAFTBEAT_\w+$/.test(name) && SECRET_ASSIGNMENT.test(value))
    .map(([name]) => ({
      code: 'SUSPICIOUS_VALUE',
      message: `${name} contains the assignment of a secret. ${CAUSE}. If a node has started with this value, rotate the secret, because it may be in logs or file names`,
    }));
}
