import { readFileSync } from 'node:fs';
import type { SecureContextOptions } from 'node:tls';
import { MAX_MS } from '../core/timing.ts';
import { checkEnvFile } from '../env/env-file.ts';
import { secretWarnings } from '../env/mistakes.ts';
import { readSecretFile, readSecrets, secretVariables } from '../env/parse.ts';
import { isEmpty } from '../transports/http/credentials.ts';
import { usageError } from './command.ts';

/** The `parseArgs` options shared by all commands that contact a node. */
export const CLIENT_FLAGS = {
  json: { type: 'boolean', default: false },
  timeout: { type: 'string', default: '10000' },
  ca: { type: 'string' },
  cert: { type: 'string' },
  key: { type: 'string' },
} as const;

export const CLIENT_HELP = `  --json            print JSON
  --timeout MS      request timeout in milliseconds (default: 10000)
  --ca FILE         CA certificate for verifying nodes; start their URLs with https://
  --cert FILE       client certificate for mutual TLS
  --key FILE        private key of the client certificate`;

export interface ClientOptions {
  readonly timeoutMs: number;
  readonly tls: SecureContextOptions;
  /** The maximum size of a reply. @default the transports' limit */
  readonly bodyLimitBytes?: number;
  /** The cluster's secrets. The first secret signs admin commands. */
  readonly secret?: readonly string[] | undefined;
  /** Without `secret`, the file that holds it if a node demands a signed read. @default the environment */
  readonly secretFile?: string | undefined;
}

/** @throws RaftError `BAD_OPTION` */
export function readClientOptions({
  timeout,
  ca,
  cert,
  key,
  'secret-file': secretFile,
}: Readonly<Record<string, unknown>>): ClientOptions {
  const timeoutMs = Number(timeout);
  if (!Number.isSafeInteger(timeoutMs) || timeoutMs < 1 || timeoutMs > MAX_MS)
    throw usageError(`--timeout must be an integer from 1 to ${MAX_MS}, got '${timeout}'`);
  const files = Object.entries({ ca, cert, key }).filter(([, path]) => path !== undefined);
  const tls = Object.fromEntries(files.map(([name, path]) => [name, read(name, String(path))]));
  if (isEmpty(tls['ca']))
    throw usageError('--ca: the file is empty, so Node could trust every public certificate');
  return { timeoutMs, tls, secretFile: secretFile as string | undefined };
}

/** Reads the file passed to `--<name>`. @throws RaftError `BAD_OPTION` */
export function read(name: string, path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch (cause) {
    throw usageError(`--${name}: ${(cause as Error).message}`);
  }
}

export const SECRET_HELP =
  "Admin commands require the cluster's secret or, if it has none, the transport option `remoteOrders: true`.";
export const SECRET_FILE_HELP = `  --secret-file FILE    a file with the cluster's secret (default: the environment variable RAFTBEAT_SECRETS, a JSON array
                    whose first secret signs; else RAFTBEAT_SECRET; else RAFTBEAT_SECRET_FILE)`;

/** Reads the client options and the secret for an admin command. @throws RaftError `BAD_OPTION` */
export function readAdminOptions(values: Readonly<Record<string, unknown>>): ClientOptions {
  return { ...readClientOptions(values), secret: readSecret(values['secret-file'] as string | undefined) };
}

/**
 * Reads the cluster's secrets from `--secret-file` or the environment. There is no flag for the secret
 * itself, because other users of the machine can see a process's arguments.
 *
 * @throws RaftError `BAD_OPTION`
 */
export function readSecret(file: string | undefined): readonly string[] | undefined {
  const secrets = findSecret(file);
  const [source = ''] = file === undefined ? secretVariables(process.env) : ['--secret-file'];
  for (const { message } of secretWarnings(source, secrets ?? []))
    console.error(`raftbeat: warning: ${message}`);
  return secrets;
}

/** Like {@link readSecret}, but prints no warning. */
export function findSecret(file: string | undefined): readonly string[] | undefined {
  if (file !== undefined) return [readSecretFile('--secret-file', file)];
  checkEnvFile(process.env);
  return readSecrets(process.env);
}
