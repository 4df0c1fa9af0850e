import type { RaftError } from 'raftbeat';
import { resolveTiming } from '../../../src/core/timing.ts';
import { JobRunner } from '../../../src/runtime/jobs/job-runner.ts';
import type { Election, JobOwner } from '../../../src/runtime/jobs/types.ts';
import type { Waiters } from '../../../src/runtime/waiters.ts';
import { A, B, C, L, TIMING } from '../constants.ts';
import { peer } from '../virtual/requests.ts';
import { World } from '../virtual/time.ts';

/** A node without a core, for testing the job runner alone. The test decides who is elected, and when. */
export class FakeOwner implements JobOwner, Election {
  readonly world = new World();
  readonly options;
  readonly runner: JobRunner;
  term = 0;
  hasLease = false;
  isRunning = true;
  start: Waiters<void> | null = null;
  successors = [B, C];
  readonly peersWithFault = new Set<string>();
  readonly peersWithFailedJob = new Set<string>();
  /** The target of each leadership transfer so far. */
  readonly transfers: (string | undefined)[] = [];
  readonly warnings: string[] = [];
  readonly errors: RaftError[] = [];
  stepDowns = 0;
  faultReports = 0;

  constructor(handoverMs = 3 * L) {
    this.options = { ip: A, clock: this.world.host(), handoverMs, timing: resolveTiming(TIMING) };
    this.runner = new JobRunner(this, this.options);
  }

  /** Makes the node `ip` the leader of a new term. */
  elect(ip = A): void {
    this.hasLease = ip === A;
    this.runner.onLeadershipLost();
    this.runner.onLeader(peer(ip, { state: 'LEADER', term: ++this.term }));
  }

  get faults(): readonly string[] {
    return this.runner.faults().map(({ state }) => state);
  }

  isLeader(): boolean {
    if (this.hasLease && !this.runner.isHandingOver) return true;
    this.runner.onLeadershipLost();
    return false;
  }

  async transfer(to?: string): Promise<void> {
    this.transfers.push(to);
    this.hasLease = false;
  }

  async stepDown(): Promise<void> {
    if (this.hasLease) this.stepDowns++;
    this.hasLease = false;
  }

  election = () => (this.isRunning ? this : null);
  holdsLease = () => this.hasLease;
  canTransfer = () => this.hasLease && this.successors.length > 0;
  liveSuccessors = () => this.successors;
  hasUnheardVoter = () => false;
  leaseLeftMs = () => L;
  pendingStart = () => this.start;
  peerHasFault = (ip: string) => this.peersWithFault.has(ip);
  peerLacksJobs = () => false;
  successorWithJobs = () => undefined;
  peerHasFailedJob = (ip: string) => this.peersWithFailedJob.has(ip);
  onFault = () => void this.faultReports++;
  emitError = (error: RaftError) => void this.errors.push(error);
  warn = (code: string) => void this.warnings.push(code);
}
