import { Logger } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { checkOption } from '../core/errors.ts';
import { outsideJob } from '../runtime/jobs/running-jobs.ts';
import { reasonOf } from '../runtime/reason.ts';
import { resolveSchedule } from '../schedule/options.ts';
import { checkTarget } from '../schedule/registration.ts';
import { startSchedule } from '../schedule/start.ts';
import type { ScheduleOptions } from '../schedule/types.ts';
import { scheduleOptionsOf } from './cron-options.ts';
import { findJobMethods, invalidJob, type JobMethod } from './discovery.ts';
import { LOG_CONTEXT, type ModuleElector, type Settings } from './elector.ts';
import { ElectorWatch } from './elector-watch.ts';

interface Job extends JobMethod {
  /** Absent for `@WhileLeader`. */
  readonly options?: ScheduleOptions;
}

/** Starts and stops the jobs and the elector of one application. Each happens once, however often it is asked for. */
export class Jobs {
  readonly #elector: ModuleElector;
  readonly #settings: Settings;
  readonly #modules: ModulesContainer;
  #watch: ElectorWatch | null = null;
  #started: Promise<void> | null = null;
  #stopped: Promise<void> | null = null;

  constructor(elector: ModuleElector, settings: Settings, modules: ModulesContainer) {
    this.#elector = elector;
    this.#settings = settings;
    this.#modules = modules;
  }

  /** @throws RaftError `BAD_OPTION` if a job is invalid, or any error of the elector's `start()` */
  start(): Promise<void> {
    this.#started ??= this.#start().catch(async (error: unknown) => {
      // The application has nothing to close after a failed bootstrap, and the schedules would keep it alive.
      await this.stop();
      throw error;
    });
    return this.#started;
  }

  /** Waits for running jobs. It never rejects, because Nest would then skip the hooks of other providers. */
  stop(): Promise<void> {
    this.#watch?.close();
    // A test may have replaced the elector with a stub that has no `stop`.
    this.#stopped ??= outsideJob(async () => this.#elector.stop?.()).catch((error: unknown) =>
      new Logger(LOG_CONTEXT).error(`the shutdown failed: ${reasonOf(error)}`),
    );
    return this.#stopped;
  }

  async #start(): Promise<void> {
    const jobs = findJobMethods(this.#modules).flatMap((method) => this.#validate(method));
    checkDistinct(jobs);
    if (this.#settings.offReason !== null || this.#stopped !== null) return;
    const given = this.#settings.schedules?.record;
    const record = typeof given === 'function' ? given() : given;
    const running: Promise<void>[] = [];
    try {
      for (const job of jobs) {
        const own = ownRecordOf(job);
        running.push(this.#run(job, own ?? record));
        // `#schedule` has already rejected if it has nowhere to keep its state. Otherwise it stays pending.
        await Promise.race([running.at(-1), null]).catch((error: unknown) => {
          throw invalidJob(
            job.place,
            `${own === undefined ? 'RaftbeatModule: schedules.' : ''}${reasonOf(error)}`,
          );
        });
      }
      if (this.#stopped === null) await this.#elector.start();
    } catch (error) {
      // A shutdown cancels a start that is in progress.
      if (this.#stopped === null) throw error;
    }
    if (this.#stopped === null) this.#watch = new ElectorWatch(this.#elector);
    // From here on, a job rejects only if the elector fails. Leave that unhandled, so that the process ends
    // instead of serving without its jobs. If a listener keeps the process alive, the watch goes on reporting it.
    void Promise.all(running).catch((error: unknown) => {
      this.#watch?.onJobsFailed(error);
      throw error;
    });
  }

  #validate(method: JobMethod): readonly Job[] {
    if (method.schedule === undefined) return [method];
    const { record: _, ...defaults } = this.#settings.schedules ?? {};
    try {
      const options = scheduleOptionsOf(method, method.schedule, defaults);
      return options === null ? [] : [{ ...method, options }];
    } catch (error) {
      throw invalidJob(method.place, reasonOf(error));
    }
  }

  #run({ options, call, type, key }: Job, record: ScheduleOptions['record']): Promise<void> {
    return options === undefined
      ? this.#elector.whileLeader(call, { name: `${type.name}.${String(key)}` })
      : this.#schedule({ ...options, record }, call);
  }

  /** Like `schedule`, but its log line does not ask for `start()`, which this module calls. */
  async #schedule(options: ScheduleOptions, call: Job['call']): Promise<void> {
    checkTarget(this.#elector);
    await startSchedule(this.#elector, resolveSchedule(options), call, { startsElector: true });
  }
}

function ownRecordOf({ schedule, instance, place }: Job): ScheduleOptions['record'] {
  const given = schedule?.options.record;
  if (typeof given !== 'function') return given;
  try {
    // Falling back to the shared record would silently start the schedule with another state.
    const record: ScheduleOptions['record'] = given(instance as never);
    checkOption('record', Boolean(record), 'a function that returns a SharedRecord');
    return record;
  } catch (error) {
    throw invalidJob(place, reasonOf(error));
  }
}

function checkDistinct(jobs: readonly Job[]): void {
  for (const job of jobs) {
    const { options, type, key, place } = job;
    const first = jobs.find((other) =>
      options ? other.options?.name === options.name : other.type === type && other.key === key,
    );
    if (first === job) continue;
    const problem = options
      ? `the name ${JSON.stringify(options.name)} is already used by ${first?.place}. Set different names, or provide`
      : `it would run alongside ${first?.place}. Provide`;
    throw invalidJob(
      place,
      `${problem} the class in only one module, or give each instance its own subclass`,
    );
  }
}
