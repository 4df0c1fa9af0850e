import { SimDisk } from './disk.js';
import { SimNetwork } from './network.js';
import { Observer } from './observer.js';
import { Processes } from './processes.js';
import type { Part, Place, Process, Scene } from './scene.js';
import { breathe, settle } from './scheduler.js';

/** Events between yields to the real event loop. A count, not a time, keeps runs deterministic. */
const BREATHES_EVERY = 16;

/** Runs the event queue, and starts, stops and crashes processes. */
export class World {
  readonly scene: Scene;
  readonly checker: Observer;
  readonly network: SimNetwork;
  /** How many events have run. */
  events = 0;
  readonly #processes: Processes;

  /** @param checker Must observe the same `state`. */
  constructor(scene: Scene, checker: Observer = new Observer(scene)) {
    this.scene = scene;
    this.checker = checker;
    this.network = new SimNetwork(scene, checker);
    this.#processes = new Processes(scene, checker, this.network, (...failure) => this.#failed(...failure));
  }

  get elections(): number {
    return this.checker.watches.reduce((sum, { ballots }) => sum + ballots.elections, 0);
  }

  /** Returns the leader's machine. `choice`, in [0, 1), selects the group. */
  leaderOf(choice: number = 0): Place | null {
    const { group } = this.checker.watchOf(choice);
    return (
      this.scene.places.find(({ process }) => process?.parts.get(group)?.peer.state === 'LEADER') ?? null
    );
  }

  /** The members that must work once the faults have ended. */
  get liveMembers(): readonly Place[] {
    return this.members.filter(({ heldBy }) => heldBy === null);
  }

  /** The machines in the committed member list. */
  get members(): readonly Place[] {
    const ips = this.checker.ledger?.members ?? null;
    return this.scene.places.filter(({ ip, isJoiner }) => ips?.has(ip) ?? !isJoiner);
  }

  /** Runs the next event. Await the result to let its microtasks finish. */
  step(): Promise<void> | undefined {
    const work = this.scene.scheduler.take()();
    this.events++;
    const follows = work instanceof Promise ? work : undefined;
    return this.events % BREATHES_EVERY === 0 ? breatheAfter(follows) : follows;
  }

  /** Runs until virtual time `end` or a fatal violation. */
  async runUntil(end: number, afterEach: () => void = () => {}): Promise<void> {
    while (this.scene.scheduler.next <= end && !this.scene.isOver) {
      const follows = this.step();
      if (follows !== undefined) await follows;
      afterEach();
    }
    if (!this.scene.isOver) this.scene.scheduler.now = Math.max(this.scene.scheduler.now, end);
  }

  async start(place: Place): Promise<void> {
    if (place.process !== null || place.heldBy !== null) return;
    place.process = this.#processes.begin(place, place.ip, place.disk);
    this.scene.timeline.add(place.ip, 'starts');
    await this.#launch(place.process);
  }

  crash(place: Place, losesUnsaved: boolean): void {
    if (place.process === null) return;
    this.scene.timeline.add(place.ip, losesUnsaved ? 'crashes and loses unsynced writes' : 'crashes');
    this.#end(place.process);
    place.process = null;
    place.disk.crash(losesUnsaved);
  }

  async stop(place: Place): Promise<void> {
    const { process } = place;
    if (process === null) return;
    this.scene.timeline.add(place.ip, 'stops');
    process.isEnding = true;
    const working = workingLeaders([...process.parts.values()]);
    const stopped = process.runner.stop().catch(() => {});
    void stopped.then(() => {
      if (place.process !== process) return;
      this.#expectRest(working);
      this.#end(process);
      place.process = null;
    });
    await settle();
  }

  /** Erases a disk. The process must already have exited. */
  wipe(place: Place): void {
    this.scene.timeline.add(place.ip, 'loses its disk');
    place.disk.wipe();
    place.isWiped = true;
    for (const watch of this.checker.watches) watch.records.forget(place.ip);
  }

  /** Starts a process with a duplicate id and an empty disk. Returns a function that kills it. */
  async clone(place: Place): Promise<() => void> {
    const disk = new SimDisk(this.scene.scheduler, place.random, null);
    const process = this.#processes.begin(place, `${place.ip}'`, disk);
    for (const watch of this.checker.watches) watch.records.forget(process.name);
    this.scene.timeline.add(process.name, 'starts with a duplicate node id');
    this.scene.clones = [...this.scene.clones, process];
    await this.#launch(process);
    return () => {
      this.scene.timeline.add(process.name, 'ends');
      this.#end(process);
      this.scene.clones = this.scene.clones.filter((clone) => clone !== process);
    };
  }

  /** Starts a wiped node that lists only itself, and so founds a second cluster. */
  async stray(place: Place): Promise<void> {
    const disk = new SimDisk(this.scene.scheduler, place.random, null);
    place.heldBy = this.#processes.begin(place, place.ip, disk, true);
    this.scene.timeline.add(place.ip, 'starts, and still lists only itself');
    await this.#launch(place.heldBy);
  }

  /** Repairs a machine that was abandoned, or follows the advice that a stray founder gives. */
  async repair(place: Place): Promise<void> {
    const { heldBy } = place;
    if (heldBy === null || heldBy === 'late') return;
    if (heldBy !== 'abandon') {
      this.#end(heldBy);
      place.hasEmptyList = true;
    }
    place.heldBy = null;
    await this.start(place);
  }

  async leave(place: Place, group: string): Promise<void> {
    place.left.add(group);
    const { process } = place;
    const part = process?.parts.get(group);
    if (!process?.groupHost || !part?.isOpen) return;
    this.scene.timeline.add(part.label, 'leaves');
    const working = workingLeaders([part]);
    void process.groupHost
      .group(group)
      .leave()
      .then(() => {
        this.#expectRest(working);
        part.isOpen = false;
        if (process.parts.get(group) === part && !place.left.has(group))
          this.#processes.open(place, process, group);
      });
    await settle();
    this.checker.look();
  }

  join(place: Place, group: string): void {
    place.left.delete(group);
    const { process } = place;
    if (!process?.groupHost || process.parts.get(group)?.isOpen) return;
    this.scene.timeline.add(`${process.name} ${group}`, 'rejoins');
    this.#processes.open(place, process, group);
  }

  /** A graceful shutdown must wait for the leader's current job step. */
  #expectRest(parts: readonly Part[]): void {
    for (const { ip, isAtWork } of parts)
      if (isAtWork) this.scene.report('JOB', ip, 'stopped before its job step finished');
  }

  async #launch(process: Process): Promise<void> {
    const { host, ip } = process;
    process.runner.start().catch((cause: unknown) => {
      if (host.isAlive) this.scene.report('ERROR', ip, `failed to start: ${String(cause)}`);
    });
    await settle();
    this.checker.look();
  }

  #end(process: Process): void {
    process.host.isAlive = false;
    this.network.leave(process.host);
  }

  /** Restarts a node after a store failure, as a supervisor would. */
  #failed(place: Place, process: Process, error: Error & { code?: string }): void {
    this.scene.timeline.add(process.name, `error: ${error.message}`);
    if (error.code === 'DUPLICATE_PEER') return;
    process.isEnding = true;
    if (error.code !== 'STORE_FAILED') {
      this.scene.report('ERROR', process.ip, error.message);
      return;
    }
    this.scene.scheduler.after(1, () => {
      if (place.process !== process) return;
      this.crash(place, true);
      this.scene.scheduler.after(place.random.skewed(1, place.leaderTimeoutMs), () => this.start(place));
    });
  }
}

function workingLeaders(parts: readonly Part[]): readonly Part[] {
  return parts.filter(({ isAtWork, peer }) => isAtWork && peer.isLeader());
}

async function breatheAfter(work: Promise<void> | undefined): Promise<void> {
  await work;
  await breathe();
}
