import { type LeaderContext, RaftError } from 'raftbeat';
import { SimRandom } from '../../../src/testing/sim/random.ts';
import { L } from '../../support/constants.ts';
import {
  delayTransferReplies,
  HANDOVER_MS,
  type JobMember,
  type PeerCluster,
  sleeper,
  untilAborted,
} from '../../support/jobs/clusters.ts';

const JOBS_PER_NODE = 3;
const SAMPLE_MS = L / 4;
const BEHAVIORS = [
  'work',
  'work',
  'work',
  'work',
  'return',
  'return',
  'throw',
  'hang',
  'publish',
  'publish',
  'resign',
  'stop',
] as const;

/** One execution of a job, as the application sees it. */
interface Run {
  readonly node: SimNode;
  readonly token: number;
  abortedAt: number;
  outcome: 'pending' | 'returned' | 'threw';
}

/** One `whileLeader` call. In the simulation's last phase, the job with index 0 fails on every node. */
interface Registration {
  readonly index: number;
  lastRun: Run | null;
  /** Whether the job has failed with `retry`, and has not succeeded since. This outlasts its fault in `health`. */
  hasFailed?: boolean;
}

interface SimNode extends JobMember {
  jobs: readonly Registration[];
  /** The term in which the node last emitted a `JOB_NOT_RUNNING` warning. */
  warnedIn: number | null;
  /** When the node was last seen without a hung job. */
  notHungAt: number;
  /** When the node was last seen with a job fault, or restarting. */
  troubledAt: number;
  /** The latest term in which the node, as the leader, had a failed job. */
  failedIn: number | null;
}

const ignore = (): void => {};

/**
 * Runs randomly misbehaving jobs and API calls, and checks four guarantees through the public API:
 * - Jobs never overlap.
 * - If a job is not running on the leader, the leader always reports the problem.
 * - One failing job does not make the cluster unavailable.
 * - No handover goes to a node with a hung job while another node is healthy.
 *
 * A quorum always stays connected, so every change of leader is a planned handover.
 */
export class JobSimulation {
  readonly violations: string[] = [];
  /**
   * Availability during the simulation's last phase, in which one job fails on every node. `writes` is the
   * fraction of writes that succeeded. `jobs` is the fraction of samples in which all healthy jobs were
   * running.
   */
  readonly availability = { writes: 1, jobs: 0 };
  readonly #cluster: PeerCluster;
  readonly #random: SimRandom;
  readonly #sleep: (ms: number) => Promise<void>;
  readonly #nodes: readonly SimNode[];
  readonly #working = new Set<Run>();
  #restarting: SimNode | null = null;
  #isChaotic = true;
  #ledAt = 0;
  #elected: { readonly node: SimNode; readonly term: number; readonly at: number } | null = null;
  /** The current leader's fencing token, and the time at which the simulation first saw that token. */
  #leadership = { token: null as number | null, since: 0 };

  constructor(cluster: PeerCluster, seed: number) {
    this.#cluster = cluster;
    this.#random = new SimRandom(seed, 'jobs');
    this.#sleep = sleeper(cluster.world);
    this.#nodes = cluster.members.map((member) => ({
      ...member,
      jobs: [],
      warnedIn: null,
      notHungAt: 0,
      troubledAt: 0,
      failedIn: null,
    }));
    delayTransferReplies(cluster.network, () =>
      this.#isChaotic ? this.#random.pick([1, 0.7 * L, 2 * L]) : 1,
    );
  }

  async run(): Promise<this> {
    for (const node of this.#nodes) {
      this.#listen(node);
      this.#start(node);
    }
    await this.#advance(60 * L, (leader) => {
      if (leader !== undefined && this.#random.chance(0.1)) this.#disturb(leader);
    });
    this.#isChaotic = false;
    void this.#leader?.raft.resign().catch(ignore);
    await this.#advance(30 * L, ignore);
    await this.#checkAvailability();
    return this;
  }

  get #leader(): SimNode | undefined {
    return this.#nodes.find(({ raft }) => raft.isLeader());
  }

  async #advance(ms: number, onSample: (leader: SimNode | undefined) => void): Promise<void> {
    for (let elapsed = 0; elapsed < ms && this.violations.length === 0; elapsed += SAMPLE_MS) {
      await this.#cluster.world.advance(SAMPLE_MS);
      this.#checkNotIdle(this.#leader);
      this.#noteFaults();
      onSample(this.#leader);
    }
  }

  // ---- The application

  #listen(node: SimNode): void {
    const disturb = (probability: number) => (): void => {
      if (node.raft.isLeader() && this.#random.chance(probability)) this.#disturb(node);
    };
    node.registry?.listen('progress', disturb(0.7));
    node.raft.on('error', disturb(0.4));
    node.raft.on('makeLeader', ({ term }) => node.raft.isLeader() && this.#checkSuccessor(node, term));
    node.raft.on('makeLeader', disturb(0.2));
    node.service.on('warning', ({ code }) => {
      if (code === 'JOB_NOT_RUNNING') node.warnedIn = node.raft.fencingToken;
      const isJustified = [...this.#working].some((run) => run.node === node);
      if (code === 'SLOW_JOB' && !isJustified) this.#violate('deadlock: a handover waited for its caller');
    });
  }

  #disturb(node: SimNode): void {
    if (this.#isChaotic)
      void (this.#random.chance(0.25) ? this.#stop(node) : node.raft.resign().catch(ignore));
  }

  #start(node: SimNode): void {
    void node.service.start();
    node.jobs = Array.from({ length: JOBS_PER_NODE }, (_, index) => ({ index, lastRun: null }));
    for (const job of node.jobs) this.#register(node, job);
  }

  /** Restarts a node, sometimes before the node has finished stopping. Only one node restarts at a time. */
  async #stop(node: SimNode): Promise<void> {
    if (this.#restarting === null) {
      this.#restarting = node;
      node.jobs = [];
      // Restart the node from a virtual timer, which runs outside the caller's async context. The caller may
      // be a job, and the restarted node's jobs must not be nested in that job.
      const [clock] = this.#cluster.world.hosts;
      clock?.setTimer(() => this.#start(node), this.#delay(2 * L));
      clock?.setTimer(() => (this.#restarting = null), HANDOVER_MS + 3 * L);
    }
    if (node.jobs.length === 0) await node.service.stop();
  }

  #register(node: SimNode, job: Registration): void {
    const retry = job.index === 0 || this.#random.chance(0.5);
    node.raft
      .whileLeader((context) => this.#execute(node, job, context, retry), retry ? {} : { retry })
      .catch(async () => {
        await this.#sleep(this.#delay(8 * L));
        if (node.jobs.includes(job)) this.#register(node, job);
      });
  }

  async #execute(node: SimNode, job: Registration, context: LeaderContext, retry: boolean): Promise<void> {
    const run: Run = { node, token: context.fencingToken, abortedAt: Infinity, outcome: 'pending' };
    this.#checkNoOverlap(node, job);
    context.signal.addEventListener('abort', () => (run.abortedAt = this.#cluster.world.now));
    job.lastRun = run;
    this.#working.add(run);
    try {
      if (this.#isChaotic) await this.#misbehave(run, context);
      else if (job.index === 0) await this.#failAfter(20);
      else await untilAborted(context).then(() => this.#sleep(this.#delay(L / 2)));
      run.outcome = 'returned';
      if (!context.signal.aborted) job.hasFailed = false;
    } catch (error) {
      run.outcome = 'threw';
      if (!context.signal.aborted) {
        job.hasFailed = retry;
        node.failedIn = run.token;
      }
      throw error;
    } finally {
      this.#working.delete(run);
    }
  }

  async #misbehave(run: Run, context: LeaderContext): Promise<void> {
    const { raft, registry } = run.node;
    const behavior = this.#random.pick(BEHAVIORS);
    if (behavior === 'return') return;
    if (behavior === 'throw') return this.#failAfter(this.#delay(L));
    if (behavior === 'resign' || behavior === 'stop') {
      await (this.#random.chance(0.5) ? untilAborted(context) : this.#sleep(this.#delay(L)));
      this.#working.delete(run);
      if (this.#isChaotic) await (behavior === 'stop' ? this.#stop(run.node) : raft.resign().catch(ignore));
      return;
    }
    if (behavior === 'publish') {
      await this.#sleep(this.#delay(L));
      // Trigger an application listener from inside the job. Publishing to the registry does that, but a
      // group has no registry, so a group emits an `error` event instead.
      if (registry === undefined) raft.emit('error', new RaftError('JOB_FAILED', 'a step failed'));
      else await registry.publish('progress', run.token).catch(ignore);
    }
    await untilAborted(context);
    await this.#sleep(behavior === 'hang' ? HANDOVER_MS + this.#random.below(8 * L) : this.#delay(2 * L));
  }

  async #failAfter(ms: number): Promise<never> {
    await this.#sleep(ms);
    throw new Error('the database is down');
  }

  #delay(maxMs: number): number {
    return Math.round(this.#random.skewed(1, maxMs));
  }

  // ---- The four guarantees

  #checkNoOverlap(node: SimNode, job: Registration): void {
    if (!node.raft.isLeader()) this.#violate('overlap: a job started on a node that is not the leader');
    if (job.lastRun?.outcome === 'pending') this.#violate('overlap: a job runs twice on one node');
    for (const run of this.#working)
      if (run.node !== node && this.#cluster.world.now < run.abortedAt + HANDOVER_MS)
        this.#violate(`overlap: a job of term ${run.token} is still running`);
  }

  #noteFaults(): void {
    const { now } = this.#cluster.world;
    for (const node of this.#nodes) {
      const { jobFaults } = node.service.metrics().health;
      if (!jobFaults.some(({ state }) => state === 'hung')) node.notHungAt = now;
      if (jobFaults.length > 0 || node === this.#restarting) node.troubledAt = now;
      if (jobFaults.some(({ state }) => state === 'failed'))
        node.failedIn = node.raft.fencingToken ?? node.failedIn;
    }
  }

  #checkSuccessor(node: SimNode, term: number): void {
    const { now } = this.#cluster.world;
    const former = this.#elected;
    this.#elected = { node, term, at: now };
    this.#noteFaults();
    // The former leader needs time to learn of a change in its peers' jobs. Early in its term, its previous
    // transfer can also time out, after which a healthy peer is not ready until the next heartbeat.
    if (former?.term !== term - 1 || now - former.at < L + SAMPLE_MS || now - node.notHungAt < L) return;
    // A handover for a failed job skips a node that has had its turn (see "Failed jobs" in protocol.md).
    const isSkipped = ({ jobs }: SimNode) =>
      former.node.failedIn === former.term && jobs.some(({ hasFailed }) => hasFailed);
    if (
      this.#nodes.some(
        (other) => other !== former.node && now - other.troubledAt > 3 * L && !isSkipped(other),
      )
    )
      this.#violate('successor: a node with a hung job took over, although another node is healthy');
  }

  #checkNotIdle(leader: SimNode | undefined): void {
    const { now } = this.#cluster.world;
    if (leader === undefined) {
      if (now - this.#ledAt > 15 * L && this.#working.size === 0) this.#violate('idle: there is no leader');
      if (this.#working.size > 0) this.#ledAt = now;
      return;
    }
    this.#ledAt = now;
    const token = leader.raft.fencingToken;
    if (token !== this.#leadership.token) this.#leadership = { token, since: now };
    const idle = idleJobs(leader);
    // A job that is finishing its last step counts as blocked only after `handoverMs`. The health report
    // measures that time from the moment the job was aborted. The `JOB_NOT_RUNNING` warning measures it from
    // the election.
    const blockedSince = (since: number) =>
      idle.filter(
        ({ lastRun }) =>
          lastRun?.outcome !== 'pending' || now >= Math.max(lastRun.abortedAt, since) + HANDOVER_MS,
      );
    const blocked = blockedSince(-Infinity).length;
    const faults = leader.service.metrics().health.jobFaults.length;
    if (faults !== blocked)
      this.#violate(`idle: ${blocked} jobs are not running, and health lists ${faults}`);
    else if (blockedSince(this.#leadership.since + L).length > 0 && leader.warnedIn !== token)
      this.#violate('idle: no warning');
  }

  async #checkAvailability(): Promise<void> {
    const samples = 160;
    await this.#advance(samples * SAMPLE_MS, (leader) => {
      if (leader !== undefined && idleJobs(leader).every(({ index }) => index === 0))
        this.availability.jobs += 1 / samples;
      this.#nodes[0]?.registry?.publish('setting', 1).catch(() => (this.availability.writes -= 1 / samples));
    });
    if (this.violations.length === 0 && Math.min(...Object.values(this.availability)) < 0.9)
      this.#violate(`unavailable: ${JSON.stringify(this.availability)}`);
  }

  #violate(message: string): void {
    this.violations.push(`${message} (at ${this.#cluster.world.now} ms)`);
  }
}

function idleJobs({ jobs, raft }: SimNode): readonly Registration[] {
  return jobs.filter(({ lastRun }) => lastRun?.token !== raft.fencingToken || lastRun.outcome === 'threw');
}
