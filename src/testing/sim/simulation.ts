import { SimDisk } from './disk.ts';
import { InvariantChecker } from './invariant-checker.ts';
import { SimNetwork } from './network.ts';
import { ProcessFactory } from './process-factory.ts';
import { settle, yieldToEventLoop } from './scheduler.ts';
import type { GroupMember, Machine, Process, SimState } from './state.ts';

/**
 * How many events run between yields to the real event loop. Counting events instead of time keeps runs
 * deterministic.
 */
const YIELD_EVERY = 16;

/**
 * Runs the event queue, and starts, stops and crashes processes.
 *
 * A simulation has three components: `state` holds the machines and virtual time, `network` carries the
 * messages, and `checker` observes both and reports violations.
 */
export class Simulation {
  readonly state: SimState;
  readonly checker: InvariantChecker;
  readonly network: SimNetwork;
  /** How many events have run. */
  events = 0;
  readonly #processFactory: ProcessFactory;

  /** @param checker A checker that was created for the same `state`. */
  constructor(state: SimState, checker: InvariantChecker = new InvariantChecker(state)) {
    this.state = state;
    this.checker = checker;
    this.network = new SimNetwork(state, checker);
    this.#processFactory = new ProcessFactory(state, checker, this.network, (...failure) =>
      this.#onError(...failure),
    );
  }

  get elections(): number {
    return this.checker.groupCheckers.reduce((sum, { elections }) => sum + elections.count, 0);
  }

  /** Returns the leader's machine. `choice`, in [0, 1), selects the group. */
  leaderOf(choice: number = 0): Machine | null {
    const { group } = this.checker.pickGroup(choice);
    return (
      this.state.machines.find(({ process }) => process?.groupMembers.get(group)?.peer.state === 'LEADER') ??
      null
    );
  }

  /** The members that must be running after the faults have ended. */
  get liveMembers(): readonly Machine[] {
    return this.members.filter(({ blockedBy }) => blockedBy === null);
  }

  /** The machines in the committed member list. */
  get members(): readonly Machine[] {
    const ips = this.checker.commits?.members ?? null;
    return this.state.machines.filter(({ ip, isJoiner }) => ips?.has(ip) ?? !isJoiner);
  }

  /** Runs the next event. Await the result to let its microtasks finish. */
  step(): Promise<void> | undefined {
    const work = this.state.scheduler.take()();
    this.events++;
    const pending = work instanceof Promise ? work : undefined;
    return this.events % YIELD_EVERY === 0 ? yieldAfter(pending) : pending;
  }

  /** Runs until virtual time `end` or a fatal violation. */
  async runUntil(end: number, afterEach: () => void = () => {}): Promise<void> {
    while (this.state.scheduler.next <= end && !this.state.isOver) {
      const pending = this.step();
      if (pending !== undefined) await pending;
      afterEach();
    }
    if (!this.state.isOver) this.state.scheduler.now = Math.max(this.state.scheduler.now, end);
  }

  async start(machine: Machine): Promise<void> {
    if (machine.process !== null || machine.blockedBy !== null) return;
    machine.process = this.#processFactory.create(machine, machine.ip, machine.disk);
    this.state.timeline.add(machine.ip, 'starts');
    await this.#launch(machine.process);
  }

  crash(machine: Machine, losesUnsaved: boolean): void {
    if (machine.process === null) return;
    this.state.timeline.add(machine.ip, losesUnsaved ? 'crashes and loses unsynced writes' : 'crashes');
    this.#end(machine.process);
    machine.process = null;
    machine.disk.crash(losesUnsaved);
  }

  async stop(machine: Machine): Promise<void> {
    const { process } = machine;
    if (process === null) return;
    this.state.timeline.add(machine.ip, 'stops');
    process.isStopping = true;
    const working = workingLeaders([...process.groupMembers.values()]);
    const stopped = process.runner.stop().catch(() => {});
    void stopped.then(() => {
      if (machine.process !== process) return;
      this.#checkStepsFinished(working);
      this.checker.events.onStopped(process.groupMembers.values());
      this.#end(process);
      machine.process = null;
    });
    await settle();
  }

  /** Erases a disk. The process must already have exited. */
  wipe(machine: Machine): void {
    this.state.timeline.add(machine.ip, 'loses its disk');
    machine.disk.wipe();
    machine.isWiped = true;
    for (const groupChecker of this.checker.groupCheckers) groupChecker.terms.forget(machine.ip);
  }

  /**
   * Starts a process with a duplicate node id and an empty disk. Returns a function that kills the process.
   */
  async startClone(machine: Machine): Promise<() => void> {
    const disk = new SimDisk(this.state.scheduler, machine.random, null);
    this.checker.watchClone(machine.ip, disk);
    const process = this.#processFactory.create(machine, `${machine.ip}'`, disk);
    for (const groupChecker of this.checker.groupCheckers) groupChecker.terms.forget(process.name);
    this.state.timeline.add(process.name, 'starts with a duplicate node id');
    this.state.clones = [...this.state.clones, process];
    await this.#launch(process);
    return () => {
      this.state.timeline.add(process.name, 'ends');
      this.#end(process);
      this.state.clones = this.state.clones.filter((clone) => clone !== process);
    };
  }

  /**
   * Starts a wiped node whose member list contains only itself. The node therefore starts a second cluster.
   */
  async startSecondCluster(machine: Machine): Promise<void> {
    const disk = new SimDisk(this.state.scheduler, machine.random, null);
    machine.blockedBy = this.#processFactory.create(machine, machine.ip, disk, true);
    this.state.timeline.add(machine.ip, 'starts, and still lists only itself');
    await this.#launch(machine.blockedBy);
  }

  /**
   * Brings a machine back into the cluster. If an `abandon` fault has kept the machine down, it is simply
   * restarted. If the machine started a second cluster after its disk was wiped, it is restarted with an
   * empty member list, which is how an operator would repair it.
   */
  async repair(machine: Machine): Promise<void> {
    const { blockedBy } = machine;
    if (blockedBy === null || blockedBy === 'late') return;
    if (blockedBy !== 'abandon') {
      this.#end(blockedBy);
      machine.hasEmptyMemberList = true;
    }
    machine.blockedBy = null;
    await this.start(machine);
  }

  async leave(machine: Machine, group: string): Promise<void> {
    machine.left.add(group);
    const { process } = machine;
    const member = process?.groupMembers.get(group);
    if (!process?.groupHost || !member?.isOpen) return;
    this.state.timeline.add(member.label, 'leaves');
    const working = workingLeaders([member]);
    void process.groupHost
      .group(group)
      .leave()
      .then(() => {
        this.#checkStepsFinished(working);
        this.checker.events.onStopped([member]);
        member.isOpen = false;
        if (process.groupMembers.get(group) === member && !machine.left.has(group))
          this.#processFactory.joinGroup(machine, process, group);
      });
    await settle();
    this.checker.checkSplitBrain();
  }

  join(machine: Machine, group: string): void {
    machine.left.delete(group);
    const { process } = machine;
    if (!process?.groupHost || process.groupMembers.get(group)?.isOpen) return;
    this.state.timeline.add(`${process.name} ${group}`, 'rejoins');
    this.#processFactory.joinGroup(machine, process, group);
  }

  /** Checks that a graceful shutdown waited for the leader's current job step. */
  #checkStepsFinished(groupMembers: readonly GroupMember[]): void {
    for (const { ip, isInJobStep, process } of groupMembers)
      if (isInJobStep && !process.hasStoreFailed)
        this.state.report('JOB', ip, 'stopped before its job step finished');
  }

  async #launch(process: Process): Promise<void> {
    const { runtime, ip } = process;
    process.runner.start().catch((cause: unknown) => {
      if (runtime.isAlive) this.state.report('ERROR', ip, `failed to start: ${String(cause)}`);
    });
    await settle();
    this.checker.checkSplitBrain();
  }

  #end(process: Process): void {
    process.runtime.isAlive = false;
    this.network.leave(process.runtime);
  }

  /** Restarts a node after a store failure, as a supervisor would. */
  #onError(machine: Machine, process: Process, error: Error & { code?: string }): void {
    this.state.timeline.add(process.name, `error: ${error.message}`);
    if (error.code === 'DUPLICATE_PEER') return;
    process.isStopping = true;
    if (error.code !== 'STORE_FAILED') {
      this.state.report('ERROR', process.ip, error.message);
      return;
    }
    process.hasStoreFailed = true;
    this.checker.events.onStopped(process.groupMembers.values());
    this.state.scheduler.after(1, () => {
      if (machine.process !== process) return;
      this.crash(machine, true);
      this.state.scheduler.after(machine.random.skewed(1, machine.leaderTimeoutMs), () =>
        this.start(machine),
      );
    });
  }
}

function workingLeaders(groupMembers: readonly GroupMember[]): readonly GroupMember[] {
  return groupMembers.filter(({ isInJobStep, peer }) => isInJobStep && peer.isLeader());
}

async function yieldAfter(work: Promise<void> | undefined): Promise<void> {
  await work;
  await yieldToEventLoop();
}
