import { hostname } from 'node:os';
import { checkOption, RaftError, shortText } from '../core/errors.ts';
import { hasMethods, type RuntimeOptions } from '../runtime/options/options.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import type { SharedRecord } from './record.ts';

/** Options of a {@link Replica}. */
export interface ReplicaOptions
  extends Pick<
    RuntimeOptions,
    'heartbeatMs' | 'clockDrift' | 'handoverMs' | 'stopOnSignals' | 'logger' | 'clock' | 'random'
  > {
  /**
   * The shared record that stores the leader's lease, such as `inPostgres(pool, 'billing', { schema: 'public' })`.
   * All replicas must use the same record.
   */
  readonly record: SharedRecord;
  /**
   * The name of this process in logs, in metrics and on other replicas: 1 to 1,000 characters. If you use the
   * process's URL, other replicas can forward requests to the leader. The label does not have to be unique.
   * @default the host name and process id
   */
  readonly label?: string | undefined;
  /**
   * With 0, this replica follows the leader and can control schedules, but never leads. Use it for every
   * process that must not run jobs, so that `NO_LEADER` reports when all workers are down. The only other value
   * is 1, because replicas have no ranking.
   *
   * With 0, do not await `elect()`, which waits until the replica stops.
   * @default 1
   */
  readonly priority?: number | undefined;
  /**
   * Decides at run time whether this replica may lead. It is called at least once per heartbeat interval, and must
   * be synchronous. Unless it returns `true`, the replica stands by: it hands over, keeps its jobs and schedules
   * registered, and stays healthy. A throw or a non-boolean result also emits `LISTENER_FAILED`.
   *
   * Each change of the answer can move leadership, so the answer must not depend on there being a leader, as
   * `health.ok` does.
   *
   * A schedule that only standbys have keeps its state, and fires the `ScheduleMissing` alert if it was live before.
   * After a switch back, it follows `catchUp`. For `firstRun`, a switch is a startup of each replica, so it can
   * cause several runs.
   *
   * See "Blue-green deploys" in replicas.md.
   */
  readonly mayLead?: (() => boolean) | undefined;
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
  'mayLead',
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
export function resolveReplicaOptions(options: ReplicaOptions): ReplicaOptions & { readonly label: string } {
  if (!hasMethods(options?.record, 'read', 'swap'))
    throw new RaftError(
      'BAD_OPTION',
      "record must be a SharedRecord, such as inKubernetes('billing') or inPostgres(pool, 'billing', { schema: 'public' })",
    );
  checkUnknownOptions('Replica', options, KEYS);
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
  // The copy has only own properties. An application's options object may inherit an unrelated `mayLead` method.
  const resolved = { ...options, label };
  if (resolved.mayLead !== undefined) checkMayLead(resolved.mayLead);
  return resolved;
}

function checkMayLead(mayLead: unknown): void {
  checkOption('mayLead', typeof mayLead === 'function', 'a function that returns true or false', mayLead);
  if (Object.prototype.toString.call(mayLead) === '[object AsyncFunction]')
    throw new RaftError(
      'BAD_OPTION',
      'mayLead must not be an async function; read your setting on a timer, and return its last value. See "Blue-green deploys" in replicas.md',
    );
}
