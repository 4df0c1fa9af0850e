/** One job step. Times are in ms on a clock shared by all processes. */
export interface Step {
  readonly ip: string;
  readonly fencingToken: number;
  readonly begin: number;
  /** When the result was written, or null if it was not. */
  end: number | null;
  /**
   * `refused` means that a newer leader had already written. `cut` means that the process exited during the
   * step.
   */
  outcome: 'begun' | 'done' | 'refused' | 'cut';
}

/** A signal delivered to a leader in the middle of a step. */
export interface Injection {
  readonly at: number;
  readonly fencingToken: number;
  readonly signal: 'SIGTERM' | 'SIGKILL' | 'SIGSTOP';
}

/**
 * Stands in for a database with fencing: it rejects writes whose token is below the highest token that it has
 * accepted.
 */
export class Ledger {
  /** Job steps, in the order in which the demo's main process received them. */
  readonly steps: Step[] = [];
  readonly injections: Injection[] = [];
  acceptedToken = 0;
  /**
   * Whether the paused process still considered itself the leader when it resumed. The initial value is true,
   * so that the demo fails if the process never reports.
   */
  wokeAsLeader = true;

  begins(ip: string, fencingToken: number, begin: number): void {
    this.steps.push({ ip, fencingToken, begin, end: null, outcome: 'begun' });
  }

  writes(ip: string, end: number): void {
    const step = this.openStepOf(ip);
    if (step === undefined) return;
    step.end = end;
    step.outcome = step.fencingToken < this.acceptedToken ? 'refused' : 'done';
    this.acceptedToken = Math.max(this.acceptedToken, step.fencingToken);
  }

  ended(ip: string): void {
    const step = this.openStepOf(ip);
    if (step !== undefined) step.outcome = 'cut';
  }

  openStepOf(ip: string): Step | undefined {
    return this.steps.findLast((step) => step.ip === ip && step.outcome === 'begun');
  }
}

/** Maps each signal to the expected outcome of the job step that is running when the signal arrives. */
const EXPECTED = { SIGTERM: 'done', SIGKILL: 'cut', SIGSTOP: 'refused' } as const;

const OUTCOMES = {
  begun: 'the step never finished',
  done: 'the step completed',
  cut: 'the step was interrupted',
  refused: 'the stale write was rejected',
} as const;

/** Returns the final summary and any violated guarantees. */
export function judge({
  steps,
  injections,
  wokeAsLeader,
}: Pick<Ledger, 'steps' | 'injections' | 'wokeAsLeader'>): {
  readonly summary: readonly string[];
  readonly faults: readonly string[];
} {
  const inOrder = steps.toSorted((one, other) => one.begin - other.begin);
  const summary: string[] = [];
  const faults: string[] = [];
  for (const { signal, at, fencingToken } of injections) {
    const last = inOrder.findLast((step) => step.fencingToken === fencingToken);
    const next = inOrder.find((step) => step.fencingToken > fencingToken);
    if (last === undefined || next === undefined)
      throw new Error(`no job step ran before or after ${signal}`);
    const outcome = OUTCOMES[last.outcome];
    summary.push(`${signal} -> next leader ${inMs(next.begin - at).padStart(8)}   ${outcome}`);
    if (last.outcome !== EXPECTED[signal]) faults.push(`after ${signal} ${outcome}`);
    const overlapMs = (last.end ?? 0) - next.begin;
    if (signal === 'SIGTERM' && overlapMs > 0)
      faults.push(`after SIGTERM two jobs overlapped for ${inMs(overlapMs)}`);
  }
  // Find the steps that started without the lease. Such a step has a lower fencing token than a step that
  // began before it.
  const late = inOrder.filter((step, at) =>
    inOrder.slice(0, at).some((former) => former.fencingToken > step.fencingToken),
  );
  summary.push(
    `after SIGCONT the old leader ${wokeAsLeader ? 'did not notice' : 'saw immediately'} that its lease had expired`,
    `${steps.length} steps, ${late.length} started without a lease`,
  );
  if (late.length > 0) faults.push(`steps started without a lease: ${late.length}`);
  if (wokeAsLeader) faults.push('after SIGCONT the old leader still reported leadership');
  return { summary, faults };
}

/** Rounds small values up, so that an overlap of a few microseconds is not printed as zero. */
function inMs(ms: number): string {
  return `${ms < 1 ? Math.ceil(ms * 1000) / 1000 : Math.round(ms)} ms`;
}
