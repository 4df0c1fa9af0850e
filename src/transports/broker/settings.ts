import { checkOption, RaftError } from '../../core/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import { builtInModule } from '../../workarounds/built-in-modules.ts';
import {
  AUTH_WINDOW_MS,
  checkSecretOptions,
  checkUnauthenticated,
  refuseUnauthenticated,
  secretsOf,
} from '../shared/secret.ts';
import { SECRET_WARNINGS } from '../shared/secret-warnings.ts';
import type { BusSecretOptions } from './options.ts';

const RISK = 'so anyone who can publish on the bus can act as a cluster member';

const NO_SECRET =
  `the transport has no secret, ${RISK}. Pass secret: secretsFromEnv(), and give every node the same RAFTBEAT_SECRET. ` +
  "In a running cluster, start with unsigned: 'send'";

/** The validated options of a bus that has a secret. */
export interface SigningSettings {
  readonly crypto: typeof import('node:crypto');
  readonly secrets: readonly string[];
  readonly windowMs: number;
  readonly unsigned: BusSecretOptions['unsigned'];
  /** The subject or channel, so that a message cannot be copied to another. Empty if it is unknown. */
  readonly scope: string;
  /** Likely mistakes in the variables that the secrets came from. */
  readonly warnings: readonly RaftWarning[];
}

/** @throws RaftError `BAD_OPTION` for an option that is neither in `ownNames` nor in `BusSecretOptions` */
export function checkBusOptionNames(owner: string, options: object, ownNames: readonly string[]): void {
  checkUnknownOptions(owner, options, [...ownNames, 'secret', 'authWindowMs', 'unsigned', 'unauthenticated']);
}

/** Returns null if the bus may run without a secret, and has none. @throws RaftError `BAD_OPTION` */
export function signingSettingsOf(options: BusSecretOptions, scope: string): SigningSettings | null {
  // The options may be an instance of the application's adapter class, whose methods can have these names.
  const { secret, authWindowMs = AUTH_WINDOW_MS, unsigned, unauthenticated } = { ...options };
  checkUnauthenticated(unauthenticated);
  if (secret === undefined || secret === null) {
    refuseUnauthenticated(NO_SECRET, unauthenticated);
    return null;
  }
  checkSecretOptions(secret, authWindowMs);
  checkOption('unsigned', [undefined, 'send', 'accept'].includes(unsigned), "'send' or 'accept'", unsigned);
  const crypto = builtInModule<SigningSettings['crypto']>('node:crypto');
  if (crypto === undefined)
    throw new RaftError(
      'BAD_OPTION',
      'secret: signing needs node:crypto from process.getBuiltinModule, which browsers lack',
    );
  const warnings = SECRET_WARNINGS.get(Object(secret)) ?? [];
  return { crypto, secrets: secretsOf(secret), windowMs: authWindowMs, unsigned, scope, warnings };
}

/** Returns a warning's text if the options ask for authentication, but the node accepts unsigned messages. */
export function describeOpenBus(options: BusSecretOptions, signing: SigningSettings | null): string | null {
  if (signing === null)
    return options.unauthenticated !== true && ('secret' in options || options.unsigned !== undefined)
      ? `the transport has no secret, ${RISK}. If you pass secretsFromEnv(), set RAFTBEAT_SECRET`
      : null;
  if (signing.unsigned === undefined) return null;
  const next = signing.unsigned === 'send' ? "change it to 'accept'" : 'remove it';
  return `the transport has unsigned: '${signing.unsigned}', ${RISK}. Once every node has that option, ${next}`;
}
