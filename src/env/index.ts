/** @module raftbeat/env */

import { RaftError } from '../core/errors.ts';
import type { RaftNode } from '../node/node.ts';
import { SECRET_WARNINGS } from '../transports/shared/secret-warnings.ts';
import { checkEnvFile } from './env-file.ts';
import { EnvNode } from './env-node.ts';
import { checkEnvOptions, type EnvOptions } from './options.ts';
import { readSecrets } from './parse.ts';
import { readSettings } from './settings.ts';
import { secretVariableWarnings } from './transport.ts';
import { ignoredVariables } from './variables.ts';
import { chooseWait } from './wait.ts';

export type { EnvOptions } from './options.ts';

/**
 * Creates a node from environment variables. It uses HTTP, a file store, `preset: 'service'` and
 * `stopOnSignals`.
 *
 * - `RAFTBEAT_MEMBERS`: every node's `host:port`, or `local` for a single process without a port.
 * - `RAFTBEAT_ADDRESS`: this node's address in that list. By default it is found by host name, IP address and
 *   `NODE_APP_INSTANCE`.
 * - `RAFTBEAT_SECRET`, `RAFTBEAT_SECRET_FILE` or `RAFTBEAT_SECRETS` (a JSON array): the cluster's secret.
 * - `RAFTBEAT_DATA_DIR`: the absolute path of a lasting directory outside the release folder.
 * - `RAFTBEAT_BIND`: the host, port or both to listen on, if they differ from the address.
 * - `RAFTBEAT_TIMEOUT_MS`: the election timeout. The default is 5000.
 *
 * If `NODE_ENV` is `development` or `test`, all of them are optional: the node then runs alone, and keeps its
 * store in `.raftbeat`. Anywhere else, it needs the members, the data directory, and a secret for its port.
 * `start()` then also refuses a list that omits a majority of the stored voters, and a directory that holds only
 * stores of nodes that are not members.
 *
 * Under pm2, `start()` waits up to a minute, plus any `handoverMs` you set, for the old worker to release the
 * port and the store. A single node without a list of addresses waits for `handoverMs` plus 2 s, because a file
 * watcher may start it while the old process is finishing a job. Any node waits for a
 * predecessor that is finishing a scheduled run in the registry.
 *
 * @param options node options, which override the environment, and `http` for transport options. If you pass
 *   a `transport` instead, give it the secret yourself, as with {@link secretsFromEnv}.
 * @throws RaftError `BAD_OPTION` naming the variable or option, also if Node has misread an env file
 *
 * @example
 * ```ts
 * import { fromEnv } from 'raftbeat/env';
 *
 * const raft = fromEnv({ logger: console });
 * await raft.start();
 * await raft.whileLeader(() => console.log('this node is the leader'));
 * ```
 */
export function fromEnv(options: EnvOptions = {}): RaftNode {
  checkEnvOptions(options);
  const { env } = process;
  checkEnvFile(env);
  const ignored = ignoredVariables(env);
  try {
    const settings = readSettings(env, options);
    return new EnvNode(
      { ...settings, warnings: [...ignored, ...settings.warnings] },
      chooseWait(env, settings),
    );
  } catch (error) {
    if (!(error instanceof RaftError) || ignored.length === 0) throw error;
    // Add the warnings about ignored variables to the error message. An ignored variable is the likely cause
    // of the error, and no node exists that could emit the warnings.
    const notes = ignored.map(({ message }) => message).join('; ');
    throw new RaftError(error.code, `${error.message}. Note: ${notes}`, { cause: error.cause });
  }
}

/**
 * Reads the cluster's secrets for the `secret` option of a transport that you create. It uses the first of
 * `RAFTBEAT_SECRETS` (a JSON array), `RAFTBEAT_SECRET` and `RAFTBEAT_SECRET_FILE` that is set.
 *
 * Pass the list unchanged. The node then warns at startup about a likely mistake in the variable, such as
 * leftover quotes or a stray space.
 *
 * @returns undefined if none is set. Outside development, the transport then refuses to start
 * @throws RaftError `BAD_OPTION` naming the variable, if a secret is too short, its file cannot be read, or Node
 *   has misread an env file. Outside development, also if a secret is an unexpanded variable or command, or a comment
 *
 * @example
 * ```ts
 * import { connect } from '@nats-io/transport-node';
 * import { fromEnv, secretsFromEnv } from 'raftbeat/env';
 * import { NatsTransport } from 'raftbeat/nats';
 *
 * const connection = await connect({ maxReconnectAttempts: -1, ignoreAuthErrorAbort: true, pingInterval: 5_000 });
 * const raft = fromEnv({ transport: new NatsTransport({ connection, secret: secretsFromEnv() }) });
 * await raft.start();
 * ```
 */
export function secretsFromEnv(): readonly string[] | undefined {
  checkEnvFile(process.env);
  const secrets = readSecrets(process.env);
  if (secrets !== undefined) SECRET_WARNINGS.set(secrets, secretVariableWarnings(process.env, secrets));
  return secrets;
}
