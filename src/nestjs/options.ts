import type { Logger } from '@nestjs/common';
import { checkOption } from '../core/errors.ts';
import type { RaftNode } from '../node/node.ts';
import type { SharedRecord } from '../replicas/record.ts';
import type { Replica } from '../replicas/replica.ts';
import { checkUnknownOptions, isMisspelling } from '../runtime/options/unknown-options.ts';
import { SETTING_NAMES } from '../schedule/option-rules.ts';
import type { ScheduleOptions } from '../schedule/types.ts';

/** The options of a schedule that can be set for one method or for all. The defaults follow `@Cron`. */
export interface CronDefaults extends Omit<ScheduleOptions, 'name' | 'cron' | 'record' | 'signal'> {
  /** The IANA time zone of the cron expression. @default the host's time zone */
  readonly timeZone?: string | undefined;
  /**
   * How many times a run may start, across all instances.
   * @default 1, or the length of `retryDelaysMs` plus one
   */
  readonly maxAttempts?: number | undefined;
  /**
   * Which missed runs to execute late: `'none'`, the `'latest'`, or up to this many. A run that is late only
   * because of a failover does not count as missed.
   * @default 'none'
   */
  readonly catchUp?: ScheduleOptions['catchUp'];
}

/** Options of {@link LeaderCron} and {@link LeaderInterval}. */
export interface LeaderCronOptions extends CronDefaults {
  /**
   * Identifies the schedule across instances and deploys. A new name starts with no history, so set it before
   * you rename the class or method, and in minified or bundled builds.
   * @default `Class.method`
   */
  readonly name?: string | undefined;
  /** Registers no schedule. Any instance can lead, so use the same value on all of them. */
  readonly disabled?: boolean | undefined;
  /** Runs never overlap, so `true` has no effect, and `false` fails the bootstrap. */
  readonly waitForCompletion?: boolean | undefined;
}

/** {@link LeaderCronOptions}, plus the option that cannot be shared with `schedules` or `schedule`. */
export interface ScheduledMethodOptions extends LeaderCronOptions {
  /**
   * A record for this method's state, in place of `schedules.record`. Use it for a method that runs every few
   * seconds. A function receives the instance of the method's class, and is called only if the module is enabled.
   */
  readonly record?: SharedRecord | ((instance: never) => SharedRecord) | undefined;
}

/** The options that `elector` should pass on to `fromEnv`, `RaftNode` or `Replica`. */
export interface SharedOptions {
  readonly logger: Logger;
  readonly stopOnSignals: true;
}

/** Options of {@link RaftbeatModule}. */
export interface RaftbeatOptions {
  /**
   * Creates the node or replica, which the module starts and stops. Set its options here, such as a replica's
   * `mayLead`.
   * @default `(shared) => fromEnv({ ...shared, registry: true })`
   */
  readonly elector?: ((shared: SharedOptions) => RaftNode | Replica) | undefined;
  /**
   * Defaults for all scheduled methods, and the `record` for their state, which a replica needs. A
   * function creates the record only if the module is enabled, so that tests can mock the database.
   */
  readonly schedules?:
    | (CronDefaults & { readonly record?: SharedRecord | (() => SharedRecord) | undefined })
    | undefined;
  /**
   * Whether this process joins the election and runs jobs. `RAFTBEAT_DISABLED=1` overrides `true`.
   * @default true, unless a test runner has defined a global `describe`
   */
  readonly enabled?: boolean | undefined;
}

const MODULE_KEYS: readonly (keyof RaftbeatOptions)[] = ['elector', 'schedules', 'enabled'];

function adviceForModule(name: string): string | undefined {
  if (MODULE_KEYS.some((key) => isMisspelling(name, key))) return undefined;
  return `set node options in elector. The options are ${MODULE_KEYS.join(', ')}`;
}

/** @throws RaftError `BAD_OPTION` */
export function checkModuleOptions(options: RaftbeatOptions): void {
  checkKeys('RaftbeatModule', options, MODULE_KEYS, adviceForModule);
  const { elector, schedules = {}, enabled } = options;
  checkOption(
    'RaftbeatModule: elector',
    elector === undefined || typeof elector === 'function',
    'a function, such as (shared) => new Replica({ ...shared, record })',
  );
  checkOption(
    'RaftbeatModule: enabled',
    enabled === undefined || enabled === !!enabled,
    'a boolean',
    enabled,
  );
  checkKeys('RaftbeatModule: schedules', schedules, ['record', ...SETTING_NAMES]);
}

/** @throws RaftError `BAD_OPTION` unless `options` is an object that sets only `known` keys */
export function checkKeys(
  owner: string,
  options: object,
  known: readonly string[],
  adviceFor?: (name: string) => string | undefined,
): void {
  checkOption(owner, typeof options === 'object' && options !== null, 'an object of options', options);
  checkUnknownOptions(owner, options, known, adviceFor);
}

export function withoutUndefined<Options extends object>(options: Options): Options {
  return Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined)) as Options;
}
