import { hostname } from 'node:os';
import { checkOption, RaftError, shortText } from '../core/errors.js';
import { hasMethods, type RuntimeOptions } from '../runtime/options/options.js';
import type { WithAnyLogger } from '../runtime/reporting/logger.js';
import type { SharedRecord } from './record.js';

/** Options of a {@link Replica}. */
export interface ReplicaOptions<LoggerKind extends 'fields' = 'fields'>
  extends Pick<
    RuntimeOptions<LoggerKind>,
    'heartbeatMs' | 'clockDrift' | 'handoverMs' | 'stopOnSignals' | 'logger' | 'clock' | 'random'
  > {
  /**
   * The shared record that stores the leader's lease, such as `inPostgres(pool, 'billing')`. All replicas
   * must use the same record.
   */
  readonly record: SharedRecord;
  /**
   * The name of this process in logs, in metrics and on other replicas: 1 to 1,000 characters. If you use the
   * process's URL, other replicas can forward requests to the leader. The label does not have to be unique.
   * @default the host name and process id
   */
  readonly label?: string | undefined;
  /**
   * With 0, this replica follows the leader and can control schedules, but never leads. Use it for processes
   * that must not run jobs. The only other value is 1, because replicas have no ranking.
   *
   * With 0, do not await `elect()`, which waits until the replica stops.
   * @default 1
   */
  readonly priority?: number | undefined;
  /**
   * The election timeout, in ms; at least 10. Other replicas wait this long after this replica's last renewal
   * before they take over.
   * @default 5000
   */
  readonly leaderTimeoutMs?: number;
}

const KEYS: readonly string[] = [
  'record',
  'label',
  'priority',
  'leaderTimeoutMs',
  'heartbeatMs',
  'clockDrift',
  'handoverMs',
  'stopOnSignals',
  'logger',
  'clock',
  'random',
] satisfies (keyof ReplicaOptions)[];

const MAX_LABEL_LENGTH = 1_000;

/**
 * Validates the options that are specific to a replica, and applies the default label.
 * @throws RaftError `BAD_OPTION`
 */
export function resolveReplicaOptions(
  options: WithAnyLogger<ReplicaOptions>,
): WithAnyLogger<ReplicaOptions> & { readonly label: string } {
  if (!hasMethods(options?.record, 'read', 'swap'))
    throw new RaftError(
      'BAD_OPTION',
      "record must be a SharedRecord, such as inKubernetes('billing') or inPostgres(pool, 'billing')",
    );
  const unknown = Object.keys(options).find((key) => !KEYS.includes(key));
  if (unknown !== undefined)
    throw new RaftError(
      'BAD_OPTION',
      `${unknown} is not a Replica option; valid options are ${KEYS.join(', ')}`,
    );
  const { label = `${hostname()}/${process.pid}`, priority = 1 } = options;
  checkOption(
    'priority',
    priority === 0 || priority === 1,
    'the number 0 (never leads) or 1 (may lead)',
    priority,
  );
  if (typeof label !== 'string' || label === '' || label.length > MAX_LABEL_LENGTH)
    throw new RaftError(
      'BAD_OPTION',
      `label must be a string of 1 to ${MAX_LABEL_LENGTH} characters, got ${shortText(label)}`,
    );
  return { ...options, label };
}
