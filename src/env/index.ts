/** @module raftbeat/env */

import { RaftError } from '../core/errors.js';
import type { RaftNode } from '../node/node.js';
import { SECRET_WARNINGS } from '../transports/broker/secret-warnings.js';
import { EnvNode } from './env-node.js';
import { maskError, mergedVariableWarnings } from './merged-variables.js';
import { checkEnvOptions, type EnvOptions } from './options.js';
import { readSecrets } from './parse.js';
import { readSettings } from './settings.js';
import { secretVariableWarnings } from './transport.js';
import { ignoredVariables } from './variables.js';
import { chooseWait } from './wait.js';

export type { EnvOptions } from './options.js';

/**
 * Creates a node from environment variables. It uses HTTP, a file store, `preset: 'service'` and
 * `stopOnSignals`.
 *
 * - `RAFTBEAT_MEMBERS`: every node's `host:port`. If it is unset, the node runs alone. With
 *   `NODE_ENV=production`, leaving it unset is an error.
 * - `RAFTBEAT_ADDRESS`: this node's address in that list. By default it is found by host name, IP address and
 *   `NODE_APP_INSTANCE`.
 * - `RAFTBEAT_SECRET`, `RAFTBEAT_SECRET_FILE` or `RAFTBEAT_SECRETS` (a JSON array): required beyond loopback.
 * - `RAFTBEAT_DATA_DIR`: a directory that survives restarts and deploys. The default is `.raftbeat`.
 * - `RAFTBEAT_BIND`: the host, port or both to listen on, if they differ from the address.
 * - `RAFTBEAT_TIMEOUT_MS`: the election timeout. The default is 5000.
 *
 * Under pm2, `start()` waits up to a minute, plus any `handoverMs` you set, for the old worker to release the
 * port and the store. A single node without `RAFTBEAT_MEMBERS` waits for `handoverMs` plus 2 s, because a file
 * watcher may start it while the old process is finishing a job.
 *
 * @param options node options, which override the environment, and `http` for transport options. If you pass
 *   a `transport` instead, give it the secret yourself, as with {@link secretsFromEnv}.
 * @throws RaftError `BAD_OPTION` naming the variable or option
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
  const ignored = ignoredVariables(env);
  const merged = mergedVariableWarnings(env);
  try {
    const settings = readSettings(env, options);
    return new EnvNode(
      { ...settings, warnings: [...merged, ...ignored, ...settings.warnings] },
      chooseWait(env, settings),
    );
  } catch (thrown) {
    if (!(thrown instanceof RaftError)) throw thrown;
    // A member list is split at quotes and spaces, so its error can quote the secret without the assignment.
    if (merged[0] !== undefined) throw new RaftError(thrown.code, merged[0].message);
    const error = maskError(thrown);
    if (ignored.length === 0) throw error;
    // Add the warnings about ignored variables to the error message. An ignored variable is the likely cause
    // of the error, and no node exists that could emit the warnings.
    const notes = ignored.map(({ message }) => message).join('; ');
    throw new RaftError(error.code, `${error.message}. Note: ${notes}`, { cause: error.cause });
  }
}

/**
 * Reads the cluster's secrets for the `secret` option of a transport on a message bus. It uses the first of
 * `RAFTBEAT_SECRETS` (a JSON array), `RAFTBEAT_SECRET` and `RAFTBEAT_SECRET_FILE` that is set.
 *
 * Pass the list unchanged. The node then warns at startup about a likely mistake in the variable, such as an
 * unexpanded reference or a stray space.
 *
 * @returns undefined if none is set. The transport then warns, and runs without a secret
 * @throws RaftError `BAD_OPTION` naming the variable, if a secret is too short or its file cannot be read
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
  const secrets = readSecrets(process.env);
  if (secrets !== undefined) SECRET_WARNINGS.set(secrets, secretVariableWarnings(process.env, secrets));
  return secrets;
}
