// Parses settings from environment variables. `fromEnv` and the command line share these functions.
import { readFileSync } from 'node:fs';
import { checkOption, RaftError } from '../core/errors.ts';
import { checkMember, type Member } from '../core/membership.ts';
import { MAX_MS } from '../core/timing.ts';
import { MIN_SECRET_LENGTH, secretMistake } from '../runtime/options/secret-mistakes.ts';
import type { Environment } from './env-file.ts';

export type { Environment };

/** Strips surrounding whitespace and quotes, which `docker --env-file` and `cmd.exe` leave in a value. */
export function unquote(text: string): string {
  return text
    .trim()
    .replace(/^(["'“‘])(.*)["'”’]$/s, '$2')
    .trim();
}

/**
 * Parses a list of members. The members can be separated by commas, semicolons or whitespace. The list can
 * also be a JSON array, whose entries may be `Member` objects.
 *
 * @param name the variable or flag to name in an error
 * @throws RaftError `BAD_OPTION`
 */
export function parseMembers(name: string, text: string): readonly (string | Member)[] {
  // Treat a literal \n, \r or \t as a separator, because most env files do not interpret escapes.
  const list = unquote(text).replace(/\\[nrt]/g, ' ');
  if (!list.includes('{')) return withoutArrayBrackets(list).match(/[^\s,;"'“”‘’\\]+/g) ?? [];
  const members = parseJson(list.replace(/,(?=\s*(?:[\]}]|$))/g, ''));
  const expected = 'a comma-separated list or a JSON array';
  checkOption(name, Array.isArray(members), expected, text);
  for (const [at, member] of (members as Member[]).entries()) checkMember(`${name}[${at}]`, member);
  return members as Member[];
}

/** In `[::1]:7001,[::2]`, the outer brackets belong to two IPv6 addresses, and do not enclose an array. */
function withoutArrayBrackets(list: string): string {
  const closesBeforeNextOpens = /^\[[^[\]]*\].*\[/s.test(list);
  return closesBeforeNextOpens ? list : list.replace(/^\[(.*)\],?$/s, '$1');
}

export function idOf(member: string | Member): string {
  return typeof member === 'string' ? member : member.ip;
}

/**
 * Parses a duration such as `5000`, `5_000`, `5,000`, `5000ms` or `5s`, and returns milliseconds.
 *
 * @throws RaftError `BAD_OPTION`
 */
export function parseDuration(name: string, text: string, minMs: number): number {
  const plain = unquote(text).replace(/[_, ](?=\d{3}(?!\d))/g, '');
  // Reject a value such as 10.000, which means ten thousand in many locales.
  checkOption(
    name,
    !/^\d{1,3}\.\d{3}\s*(ms)?$/i.test(plain),
    'milliseconds without a dot, such as 10000',
    text,
  );
  const [, amount, unit] = /^(\d+(?:\.\d+)?(?:e\d+)?)\s*(ms|s)?$/i.exec(plain) ?? [];
  const ms = Number(amount) * (unit?.toLowerCase() === 's' ? 1_000 : 1);
  checkOption(name, ms >= minMs && ms <= MAX_MS, `a number of milliseconds from ${minMs} to ${MAX_MS}`, text);
  return ms;
}

export const SECRET_VARIABLES = ['RAFTBEAT_SECRETS', 'RAFTBEAT_SECRET', 'RAFTBEAT_SECRET_FILE'] as const;

/**
 * Reads the cluster's secrets from the first non-empty variable, in this order: `RAFTBEAT_SECRETS` (a JSON
 * array), `RAFTBEAT_SECRET`, `RAFTBEAT_SECRET_FILE`. Secrets are used verbatim, except that a trailing
 * newline is stripped. Returns undefined if there is no secret.
 *
 * @throws RaftError `BAD_OPTION` naming the variable, never its value
 */
export function readSecrets(env: Environment): readonly string[] | undefined {
  const [name] = secretVariables(env);
  if (name === undefined) return undefined;
  const text = env[name] as string;
  if (name === 'RAFTBEAT_SECRET') return [checkSecret(name, text)];
  if (name === 'RAFTBEAT_SECRET_FILE') return [readSecretFile(name, unquote(text))];
  const secrets = parseJson(unquote(text));
  const isList = Array.isArray(secrets) && secrets.length > 0;
  checkOption(name, isList, 'a JSON array of secrets, such as ["new secret", "old secret"]');
  return (secrets as unknown[]).map((secret, at) => checkSecret(`${name}[${at}]`, secret));
}

/** Returns the secret variables that have a value, in order of precedence. */
export function secretVariables(env: Environment): readonly string[] {
  return SECRET_VARIABLES.filter((name) => /[^\r\n]/.test(env[name] ?? ''));
}

/**
 * Reads one secret from a file, without any byte order mark.
 *
 * @param name the variable or flag to name in an error
 * @throws RaftError `BAD_OPTION`
 */
export function readSecretFile(name: string, path: string): string {
  let text: string;
  try {
    text = new TextDecoder().decode(readFileSync(path));
  } catch (cause) {
    throw new RaftError('BAD_OPTION', `${name}: ${(cause as Error).message}`, { cause });
  }
  return checkSecret(name, text);
}

function checkSecret(name: string, value: unknown): string {
  const secret = typeof value === 'string' ? value.replace(/[\r\n]+$/, '') : '';
  const mistake = secretMistake(secret);
  const note = mistake === undefined ? '' : `, but it has ${mistake}`;
  checkOption(
    name,
    secret.length >= MIN_SECRET_LENGTH,
    `a secret of at least ${MIN_SECRET_LENGTH} characters${note}`,
  );
  return secret;
}

/**
 * Parses JSON, and returns undefined if it is invalid. The parser's own error is dropped because it quotes
 * the input, which may be a secret.
 */
function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
