import { expect, test } from 'vitest';
import { type Injection, judge, Ledger, type Step } from '../../../src/cli/demo/ledger.ts';

function step(fencingToken: number, begin: number, changes: Partial<Step> = {}): Step {
  return { ip: `${fencingToken}:1`, fencingToken, begin, end: begin + 100, outcome: 'done', ...changes };
}

function inject(signal: Injection['signal'], fencingToken: number, at: number): Injection {
  return { signal, fencingToken, at };
}

const STEPS = [
  step(1, 0),
  step(2, 112),
  step(2, 212, { end: null, outcome: 'cut' }),
  step(3, 800),
  step(3, 900, { end: 2_400, outcome: 'refused' }),
  step(4, 1_480),
];

const GOOD = {
  steps: STEPS,
  injections: [inject('SIGTERM', 1, 50), inject('SIGKILL', 2, 262), inject('SIGSTOP', 3, 950)],
  wokeAsLeader: false,
};

test("the demo's final check accepts a correct run", () => {
  expect(judge(GOOD)).toEqual({
    summary: [
      'SIGTERM -> next leader    62 ms   the step completed',
      'SIGKILL -> next leader   538 ms   the step was interrupted',
      'SIGSTOP -> next leader   530 ms   the stale write was rejected',
      expect.stringMatching(/SIGCONT.* saw .*expired/),
      '6 steps, 0 started without a lease',
    ],
    faults: [],
  });
});

test.each<[string, number, Partial<Step>]>([
  ['after SIGTERM the step was interrupted', 0, { end: null, outcome: 'cut' }],
  ['after SIGTERM two jobs overlapped for 0.001 ms', 0, { end: 112.0005 }],
  ['after SIGSTOP the step completed', 4, { outcome: 'done' }],
  ['steps started without a lease: 1', 5, { begin: 850 }],
])("the demo's final check reports the violation '%s'", (fault, at, changes) => {
  const steps = STEPS.with(at, { ...(STEPS[at] as Step), ...changes });
  expect(judge({ ...GOOD, steps }).faults).toEqual([fault]);
});

test("the demo's final check fails if a replaced leader still claims leadership", () => {
  expect(judge({ ...GOOD, wokeAsLeader: true }).faults).toEqual([expect.stringContaining('SIGCONT')]);
});

test("the demo's ledger rejects a write with a stale fencing token", () => {
  const ledger = new Ledger();
  ledger.begins('a:1', 1, 0);
  ledger.begins('b:1', 2, 600);
  ledger.writes('b:1', 700);
  ledger.writes('a:1', 701);
  ledger.begins('b:1', 2, 702);
  ledger.ended('b:1');
  expect(ledger.steps.map(({ outcome }) => outcome)).toEqual(['refused', 'done', 'cut']);
});
