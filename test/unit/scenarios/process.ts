import type { Member, Output, RaftCore, RaftError, RulesName } from 'raftbeat';
import type { SaveOutput } from '../../../src/core/outputs.ts';
import type { DatumChange } from '../../../src/core/registry/datums.ts';
import type { RegistryLimits } from '../../../src/core/registry/limits.ts';
import { MEMBERS_KEY } from '../../../src/core/registry/members.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { TIMING } from '../../support/core/cluster.ts';
import { CoreWithDisk } from '../../support/core/core-with-disk.ts';
import { requestOf } from '../../support/core/delivery.ts';
import type { ScenarioCluster } from './cluster.ts';
import { changesText, savedText } from './data-text.ts';
import { ROUNDS, stateText } from './text.ts';

/** The configuration shared by a scenario's nodes. */
export interface Setup {
  readonly members: readonly Member[];
  readonly rules: RulesName;
  readonly bootstrap: boolean;
  readonly strict: boolean;
  /** Per-node overrides of the election timeout. */
  readonly leaderTimeouts: ReadonlyMap<string, number>;
  /** The limits of the registry, or undefined if the nodes have no registry. */
  readonly registry: RegistryLimits | undefined;
  /** Nodes that join later, and start without a member list. */
  readonly joiners: ReadonlySet<string>;
}

/** A queued side effect. */
interface Step {
  readonly isSave: boolean;
  readonly run: () => void;
}

/**
 * Drives a node's core from one start to the next crash, and logs what the core does. After each input, the
 * process runs the outputs, then sends the reply, and then logs the events. A stalled save blocks these steps
 * and all later inputs.
 */
export class Process extends CoreWithDisk {
  /** A number that is unique to this process within the scenario. */
  readonly number: number;
  isDiskStalled = false;
  /** Whether to handle messages during a stalled save, which the core permits. */
  takesMail = false;
  /** Whether the process is paused. */
  isStalled = false;
  /** How far this process's monotonic clock lags behind scenario time, in milliseconds. */
  lagMs = 0;
  /** A counter that rises whenever this process campaigns or requests pre-votes. */
  campaigns = 0;
  /** The last result of `isLeader`. */
  leads = false;
  readonly #cluster: ScenarioCluster;
  #lastForward = 0;
  readonly #mailbox: (() => void)[] = [];
  #steps: Step[] = [];
  #events: string[] = [];
  #shown: string;

  constructor(cluster: ScenarioCluster, setup: Setup, ip: string, disk: Stored | null, number: number) {
    const { rules, bootstrap, strict, leaderTimeouts, registry } = setup;
    super(ip, setup.joiners.has(ip) ? [] : setup.members, disk, {
      rules,
      bootstrap,
      registry,
      random: rules === 'nacos' ? () => number / 10 : numbersThenZero(number, disk === null ? 2 : 1),
      timing: { ...TIMING, leaderTimeoutMs: leaderTimeouts.get(ip) ?? TIMING.leaderTimeoutMs },
      rejoin: strict ? 'strict' : 'majority',
    });
    const { peers } = this.core;
    this.#cluster = cluster;
    this.number = number;
    this.#shown = stateText(peers.self);
    peers.on('leaderLost', ({ leader, term }) => this.#events.push(`leaderLost ${leader.ip} t${term}`));
    peers.on('leaderElectFinished', ({ term }) => {
      this.#events.push(`leaderElectFinished ${ip} t${term}`);
      cluster.won(ip, term);
    });
    peers.on('makeLeader', ({ leader, term }) => this.#events.push(`makeLeader ${leader.ip} t${term}`));
    peers.on('error', (error: RaftError) => this.#events.push(`error ${error.code}: ${error.message}`));
  }

  /** The current time on this process's monotonic clock. */
  get now(): number {
    return this.#cluster.now - this.lagMs;
  }

  /**
   * The core's next deadline on the scenario's clock, or Infinity while the process is paused or blocked by a
   * save.
   */
  get due(): number {
    if (this.#isHeldUp) return Number.POSITIVE_INFINITY;
    return Math.max(this.#cluster.now, this.core.nextDeadline() + this.lagMs);
  }

  tick(): void {
    this.give(null, (core, now) => core.tick(now));
  }

  /** Queues an input. `answer` receives the result after the outputs have run. */
  give<T>(
    head: string | null,
    input: (core: RaftCore, now: number) => T,
    answer: (result: T) => void = () => {},
  ): void {
    if (this.#isHeldUp) {
      this.#mailbox.push(() => this.give(head, input, answer));
      return;
    }
    if (head !== null) this.#cluster.say(`${this.ip} ${head}`);
    const result = input(this.core, this.now);
    this.#showState();
    this.#steps.push(
      ...this.#takeOutputs(),
      { isSave: false, run: () => answer(result) },
      { isSave: false, run: () => this.#tell() },
    );
    this.pump();
  }

  /** Returns the sequence number for the next write that this process forwards. */
  nextNumber(): number {
    this.#lastForward++;
    return this.#lastForward;
  }

  /**
   * Runs the queued steps, and then handles the next queued message. Stops early if a save blocks.
   */
  pump(): void {
    for (let step = this.#steps[0]; step !== undefined; step = this.#steps[0]) {
      if (step.isSave && this.isDiskStalled) return;
      this.#steps.shift();
      step.run();
    }
    if (!this.isStalled) this.#mailbox.shift()?.();
  }

  /** Resumes after a pause, handling queued messages before timers. */
  wake(): void {
    this.isStalled = false;
    for (let waiting = this.#mailbox.length; waiting > 0; waiting = this.#mailbox.length) {
      this.pump();
      if (this.#mailbox.length === waiting) return;
    }
  }

  get #isHeldUp(): boolean {
    return this.isStalled || (this.#steps.length > 0 && !this.takesMail);
  }

  #takeOutputs(): readonly Step[] {
    const steps = this.core.takeOutputs().map((output) => ({
      isSave: output.type === 'save',
      run: () => this.#runOutputs(output),
    }));
    if (this.isDiskStalled && steps.some(({ isSave }) => isSave))
      this.#cluster.say(`${this.ip} waits for its disk`);
    return steps;
  }

  #runOutputs(output: Output): void {
    if (output.type === 'save') this.#save(output);
    else if (output.type === 'send' || output.type === 'fetchPeer') {
      const { to, request } = requestOf(output);
      if (request.type === 'vote') this.campaigns++;
      this.#cluster.send(this, to, request);
    } else if (output.type === 'fold') this.#fold(output.seq);
    else if (output.type === 'changes') this.#show(output.changes);
    else if (output.type === 'answer') this.completeCall(output);
  }

  #fold(seq: number): void {
    this.#cluster.say(`${this.ip} applies up to ${seq}`);
    this.diskData?.fold(seq);
  }

  #show(changes: readonly DatumChange[]): void {
    const shown = changes.filter(({ key }) => key !== MEMBERS_KEY);
    if (shown.length > 0) this.#cluster.say(`${this.ip} shows ${changesText(shown)}`);
  }

  #save(save: SaveOutput): void {
    const { state, data } = save;
    const longer = state.promisedMs > (this.disk?.promisedMs ?? 0) ? `, promised ${state.promisedMs} ms` : '';
    const batches = data === undefined ? '' : `, ${savedText(data)}`;
    this.#cluster.say(`${this.ip} saves t${state.term} vote ${state.voteFor ?? '-'}${longer}${batches}`);
    this.completeSave(save, this.now);
    this.#showState();
    this.#steps = [...this.#takeOutputs(), ...this.#steps];
  }

  #tell(): void {
    for (const event of this.#events.splice(0)) this.#cluster.say(`${this.ip} emits ${event}`);
  }

  #showState(): void {
    const state = stateText(this.core.peers.self);
    if (state === this.#shown) return;
    this.#shown = state;
    if (this.core.peers.self.state === 'CANDIDATE') this.campaigns++;
    this.#cluster.say(`${this.ip} is ${state}`);
  }
}

/**
 * Returns a stand-in for the random number generator. Its first `draws` results are derived from the
 * process's `number`, so that each process generates different ids. All later results are 0, so that timeouts
 * have no jitter and stay whole numbers.
 */
function numbersThenZero(number: number, draws: number): () => number {
  let left = draws;
  return () => (left-- > 0 ? (number * ROUNDS) / 2 ** 31 : 0);
}
