import type { Scenario, Step } from './format.ts';
import { type Expectation, expect } from './original.ts';
import { looksSame, type Outcome, recordedOutcome, same, show } from './outcome.ts';
import { replay } from './replay.ts';
import { ALL_RULES, type Rule } from './rules.ts';
import { filePending, firstWorld, loadState, type World } from './world.ts';

export type Verdict =
  | { readonly kind: 'identical'; readonly saves: boolean }
  | { readonly kind: 'explained'; readonly saves: boolean; readonly by: readonly Rule[] }
  | { readonly kind: 'unexplained'; readonly why: string };

/** The results for one file. */
export interface Report {
  steps: number;
  identical: number;
  explained: number;
  unexplained: number;
  /**
   * The number of `identical` or `explained` steps in which raftbeat saved a term or vote. Nacos does not
   * make these saves (deviation D4).
   */
  saves: number;
  readonly byRule: Map<Rule, number>;
  /** Descriptions of the steps that differ from the recording in a way that no known deviation explains. */
  readonly mismatches: string[];
}

/** A model of Nacos with the given deviations applied. */
export type Model = typeof expect;

/** Replays all steps of `scenarios`. Each step starts from the state that was recorded before that step. */
export function check(scenarios: readonly Scenario[], model: Model = expect): Report {
  const report: Report = {
    steps: 0,
    identical: 0,
    explained: 0,
    unexplained: 0,
    saves: 0,
    byRule: new Map(),
    mismatches: [],
  };
  for (const scenario of scenarios) {
    const world = firstWorld(scenario);
    for (const [at, step] of scenario.steps.entries()) {
      const verdict = checkStep(world, step, model);
      count(report, verdict, `${scenario.id} (${scenario.version}) step ${at} ${step.op}`);
    }
  }
  return report;
}

/** Replays one recorded step, starting from the Nacos state in `world`. */
export function checkStep(world: World, step: Step, model: Model = expect): Verdict {
  const recorded = recordedOutcome(step);
  const ours = attempt(() => replay(world, step));
  const expected = attempt(() => model(structuredClone(world), step, ALL_RULES));
  const verdict = judge(ours, expected, recorded, (rule) => without(rule, world, step, model));
  const theirs = attempt(() => model(world, step, NO_RULES));
  if (typeof theirs !== 'string') {
    filePending(world, step, theirs);
    if (same(theirs.outcome, recorded) && isSameIdentity(world, step)) return verdict;
  }
  Object.assign(world, loadState(step.after));
  return unexplained('the Nacos model disagrees with the recording', theirs, recorded);
}

function judge(
  ours: Outcome | string,
  expected: Expectation | string,
  recorded: Outcome,
  lacking: (rule: Rule) => Expectation | string,
): Verdict {
  if (typeof expected === 'string') return unexplained('the model failed', expected, recorded);
  const { outcome, used } = expected;
  if (typeof ours === 'string' || !same(ours, outcome)) {
    const isRecorded = typeof ours !== 'string' && looksSame(ours, recorded);
    const why = isRecorded
      ? 'matches the recording, but not the model'
      : 'matches neither the recording nor the model';
    return unexplained(`${why} (rules: ${[...used]})`, ours, outcome);
  }
  const saves = ours.saved.length > 0;
  if (looksSame(ours, recorded)) return { kind: 'identical', saves };
  // A deviation from Nacos is considered to explain a step if turning that deviation off changes the outcome
  // that the model predicts.
  const by = [...used].filter((rule) => {
    const other = lacking(rule);
    return typeof other === 'string' || !looksSame(outcome, other.outcome);
  });
  return { kind: 'explained', saves, by: by.length > 0 ? by : [...used] };
}

const NO_RULES: ReadonlySet<Rule> = new Set();

/** Returns the outcome that the Nacos model predicts with every deviation enabled except `rule`. */
function without(rule: Rule, world: World, step: Step, model: Model): Expectation | string {
  const others = new Set([...ALL_RULES].filter((other) => other !== rule));
  return attempt(() => model(structuredClone(world), step, others));
}

function isSameIdentity({ leader, peers }: World, { after }: Step): boolean {
  return leader === null || (peers.get(leader.ip) === leader) === after.leaderIsMapEntry;
}

function unexplained(why: string, actual: Expectation | Outcome | string, expected: Outcome): Verdict {
  const outcome = typeof actual === 'string' ? actual : show('outcome' in actual ? actual.outcome : actual);
  return { kind: 'unexplained', why: `${why}\n  actual   ${outcome}\n  expected ${show(expected)}` };
}

/** Calls `act` and returns its result. If `act` throws, returns the error message instead. */
function attempt<T extends object>(act: () => T): T | string {
  try {
    return act();
  } catch (error) {
    return String(error);
  }
}

function count(report: Report, verdict: Verdict, where: string): void {
  report.steps++;
  report[verdict.kind]++;
  if (verdict.kind === 'explained') {
    for (const rule of verdict.by) report.byRule.set(rule, (report.byRule.get(rule) ?? 0) + 1);
  }
  if (verdict.kind === 'unexplained') report.mismatches.push(`${where}: ${verdict.why}`);
  else if (verdict.saves) report.saves++;
}
