import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { declareClassPlugin, PluginKind } from '@stryker-mutator/api/plugin';
import {
  DryRunStatus,
  MutantRunStatus,
  TestStatus,
  toMutantRunResult,
} from '@stryker-mutator/api/test-runner';
import { bundle } from './bundle.js';
import { load, run } from './vitest.js';

/**
 * The test files to run for each part of the library. They must import the source directly, and use no child
 * processes, builds or top-level `await`.
 */
const TESTS = {
  // Joining a cluster involves several nodes and restarts, so the joining rules are tested on whole nodes.
  // So is the choice of a successor, which depends on their jobs.
  core: /^unit\/(core\/(?!pure).*|scenarios\/.*|jobs\/(slow-successor|successor-rule)|node\/(failed-requests|first-election|membership-quorum|new-nodes|readmission|recovery-advice|sole-founder))\.test\.ts$/,
  node: /^(unit\/(node|jobs|runtime|wire)\/(?!exit-signals-|failed-command-).*|unit\/(transports\/(bus-link|message-size|replayed-writes|required-authentication)|env\/mistakes|stores\/stored-voters|core\/registry\/quorum-loss|host\/deploy-gate|observe\/(member-survey|truthful-reports)|schedule\/(alert-status|calls-of-a-run|history-space|kept-results|options|logs-and-metrics|lost-in-any-order|registry-lease|waiting-writes))|stress\/fuzz\/(controller|decode))\.test\.ts$/,
  jobs: /^unit\/(jobs\/.*|replicas\/successor-order|schedule\/(attempts|beside-a-poller|calls-of-a-run|late-results|registry-lease|run-lease|stop-in-run|waiting-writes))\.test\.ts$/,
  operations:
    /^unit\/(observe\/(dashboard-actions|member-survey|page-reruns|unreadable-state)|transports\/schedules-command|wire\/time)\.test\.ts$/,
  // The sweeps of one bad member and of recurring faults are too slow to repeat for each mutant.
  balance:
    /^unit\/(host\/(?!bad-member|recurring-faults).*|jobs\/(failures|group-handover|successor|successor-rule))\.test\.ts$/,
  auth: /^unit\/transports\/((http|websocket)-auth|replay-cache|secret-rotation)\.test\.ts$/,
  bus: /^unit\/(transports\/(bus-link|bus-secret|nats-.*|pubsub|redis-.*|required-authentication|silences)|env\/bus-secret)\.test\.ts$/,
  schedule:
    /^unit\/(schedule\/(?!cost|copies).*|observe\/(page-reruns|truthful-reports|unreadable-state))\.test\.ts$/,
  // The service account tests need the real API client, which the fake server of the other files replaces.
  replicas:
    /^unit\/(replicas\/(?!kubernetes-service-account).*|jobs\/(every-elector|idle|several-failing)|schedule\/(misused-records|start-jobs))\.test\.ts$/,
  env: /^unit\/(env\/(?!(http|from-env)\.).*|transports\/required-authentication)\.test\.ts$/,
  nestjs: /^unit\/nestjs\/(?!missing-module).*\.test\.ts$/,
};

/** Tests run in tiers by duration, fastest first, because most mutants die early. */
const ROUNDS_MS = [1, 3, 10, 30, 100, Number.POSITIVE_INFINITY];

/** The file in the sandbox that passes the tests' durations from the dry run to later runner processes. */
const DURATIONS = 'durations.json';

/** Runs Vitest tests in this process, reusing loaded modules between mutants. */
class Runner {
  #paths = readdirSync('test', { recursive: true })
    .filter((path) => TESTS[process.env.MUTATION_PART].test(path))
    .map((path) => resolve('test', path));
  /** The file being mutated: its loaded test bundle, the object that selects the active mutant, and its `killers`. */
  #loaded;
  /** How long each test took, by its id. */
  #ms = new Map();
  /** The ids of the tests that fail in this process even without a mutant. */
  #unusable = new Set();

  capabilities() {
    return { reloadEnvironment: true };
  }

  init() {
    // Ignore uncaught exceptions, so that a late error from one mutant cannot fail the tests of the next
    // mutant.
    process.on('uncaughtException', () => {});
    if (existsSync(DURATIONS)) this.#ms = new Map(JSON.parse(readFileSync(DURATIONS, 'utf8')));
  }

  async dryRun() {
    const hits = new Float64Array(100_000);
    const tests = await load(await bundle(this.#paths), this.#paths, { hits });
    const mutantCoverage = { static: takeHits(hits), perTest: {} };
    const results = [];
    await run(tests, (test) => {
      results.push(resultOf(test));
      this.#ms.set(test.id, test.result.duration);
      mutantCoverage.perTest[test.id] = takeHits(hits);
    });
    writeFileSync(DURATIONS, JSON.stringify([...this.#ms]));
    return { status: DryRunStatus.Complete, tests: results, mutantCoverage };
  }

  async mutantRun(options) {
    const path = options.sandboxFileName;
    for (let isFresh = false; ; isFresh = true) {
      const result = await this.#runWith(options);
      if (result.status !== MutantRunStatus.Killed) return result;
      // A kill counts only if the test passes without the mutant, which may itself have corrupted a cache.
      if (isFresh) await this.#reload();
      if (await this.#passes(path, result.killedBy)) return result;
      // If even fresh modules do not help, the test depends on state of the process, and would kill any mutant.
      if (isFresh) for (const id of result.killedBy) this.#unusable.add(id);
      await this.#reload();
    }
  }

  async #reload() {
    const { compiled, mutation } = this.#loaded;
    mutation.active = -1;
    this.#loaded.tests = await load(compiled, this.#paths, mutation);
  }

  async #passes(path, ids) {
    const { tests, mutation } = await this.#with(path);
    Object.assign(mutation, { active: -1, hits: 0 });
    const { status } = await this.#verdict(
      tests.filter(({ id }) => ids.includes(id)),
      mutation,
    );
    return status === MutantRunStatus.Survived;
  }

  async #runWith({ activeMutant, testFilter, hitLimit, sandboxFileName }) {
    const { compiled, tests, mutation } = await this.#with(sandboxFileName);
    const active = { active: Number(activeMutant.id), hits: 0, hitLimit: hitLimit / 10, hit };
    if (testFilter !== undefined) {
      const ids = new Set(testFilter);
      return this.#verdict(
        tests.filter(({ id }) => ids.has(id)),
        Object.assign(mutation, active),
      );
    }
    // A mutant without a test filter is static, meaning that the mutated code runs while the tests are being
    // loaded. Reload the tests with the mutant active.
    try {
      return await this.#verdict(await load(compiled, this.#paths, active), active);
    } catch ({ message }) {
      return { status: MutantRunStatus.Killed, killedBy: [], failureMessage: message, nrOfTests: 0 };
    }
  }

  async #with(path) {
    if (this.#loaded?.path !== path) {
      const compiled = await bundle(this.#paths, path);
      const mutation = {};
      const tests = await load(compiled, this.#paths, mutation);
      this.#loaded = { path, compiled, mutation, tests, killers: new Set() };
    }
    return this.#loaded;
  }

  async #verdict(tests, mutation) {
    const results = [];
    const isFailed = (test) => {
      results.push(resultOf(test));
      if (test.result.state === 'pass') this.#ms.set(test.id, test.result.duration);
      return test.result.state !== 'pass';
    };
    const usable = tests.filter(({ id }) => !this.#unusable.has(id));
    for (const round of this.#roundsOf(usable)) if (await run(round, isFailed)) break;
    const failed = results.find(({ status }) => status === TestStatus.Failed);
    if (failed !== undefined) this.#loaded.killers.add(failed.id);
    if (mutation.hits > mutation.hitLimit) return { status: MutantRunStatus.Timeout };
    return toMutantRunResult({ status: DryRunStatus.Complete, tests: results });
  }

  /** A test that has killed a mutant of this file is likely to kill the next, so it counts as 30 times faster. */
  #roundsOf(tests) {
    const rounds = ROUNDS_MS.map(() => []);
    for (const test of tests) {
      const cost = (this.#ms.get(test.id) ?? 0) / (this.#loaded.killers.has(test.id) ? 30 : 1);
      rounds[ROUNDS_MS.findIndex((ms) => cost < ms)].push(test);
    }
    return rounds.filter((round) => round.length > 0);
  }
}

/** Counts one execution of the active mutant, and breaks infinite loops. */
function hit() {
  if (++this.hits > this.hitLimit) throw new Error('infinite loop');
  return true;
}

function takeHits(hits) {
  const taken = {};
  for (const [id, count] of hits.entries()) if (count > 0) taken[id] = count;
  hits.fill(0);
  return taken;
}

function resultOf({ id, fullName: name, result: { state, duration: timeSpentMs, errors } }) {
  if (state === 'pass') return { id, name, timeSpentMs, status: TestStatus.Success };
  return { id, name, timeSpentMs, status: TestStatus.Failed, failureMessage: errors?.[0].message ?? state };
}

export const strykerPlugins = [declareClassPlugin(PluginKind.TestRunner, 'bundled', Runner)];
