import type { MakeLeaderEvent } from '../../core/events.ts';
import type { Transport } from '../../runtime/transport.ts';
import { DataChecker } from './data-checker.ts';
import type { SimDisk } from './disk.ts';
import type { InvariantChecker } from './invariant-checker.ts';
import type { SimNetwork } from './network.ts';
import { SimRandom } from './random.ts';
import { SimRuntime } from './runtime.ts';
import { GroupMember, type Machine, type Process, type SimState } from './state.ts';
import type { SimNode, SimPeer, SimRunner } from './subjects.ts';

/** The longest step of a job, in ms. */
const STEP_MS = 500;

type ErrorHandler = (machine: Machine, process: Process, error: Error & { readonly code?: string }) => void;

/** Creates simulated processes and subscribes to their events. */
export class ProcessFactory {
  readonly #state: SimState;
  readonly #checker: InvariantChecker;
  readonly #network: SimNetwork;
  readonly #onError: ErrorHandler;
  readonly #steps: SimRandom;

  constructor(state: SimState, checker: InvariantChecker, network: SimNetwork, onError: ErrorHandler) {
    this.#state = state;
    this.#checker = checker;
    this.#network = network;
    this.#onError = onError;
    this.#steps = new SimRandom(state.options.seed, 'steps');
  }

  /** Creates a process without starting it. */
  create(machine: Machine, name: string, disk: SimDisk, isSecondCluster: boolean = false): Process {
    const { options, machines, scheduler } = this.#state;
    const { commits } = this.#checker;
    const {
      nodes,
      groups,
      clockDrift,
      bootstrap,
      registry,
      releaseOnDisconnect,
      sendBeatOnly = false,
    } = options;
    const { ip, leaderTimeoutMs, random } = machine;
    const runtime = new SimRuntime(scheduler, random, machine.rates, () => this.#checker.afterTask(process));
    const members = machines
      .filter((other) => machine.listed?.includes(other.ip) ?? !other.isJoiner)
      .map(({ member }) => member);
    const shared = {
      ip,
      members: machine.hasEmptyMemberList ? [] : members,
      leaderTimeoutMs,
      clockDrift,
      bootstrap,
      clock: runtime,
      random: () => random.next(),
      transport: this.#transport(() => process),
    };
    const dataChecker =
      commits === null || isSecondCluster
        ? null
        : new DataChecker(name, this.#state.report, commits, () => process.node as SimNode);
    const node =
      groups === null
        ? new nodes({
            ...shared,
            store: disk.open(runtime, dataChecker),
            registry: registry ?? false,
            // Stop the operator from removing the last voter that can lead.
            ...(registry !== null && { requireElectable: true }),
            releaseOnDisconnect,
            sendBeatOnly,
          })
        : null;
    const groupHost =
      groups && new groups.hosts({ ...shared, ...groups.options, store: disk.openGroups(runtime) });
    const runner = (node ?? groupHost) as SimRunner;
    const process: Process = {
      ...{ ip, name, members, runtime, disk, runner, node, groupHost, dataChecker, isSecondCluster },
      voters: new Set(members.flatMap((member) => (member.observer ? [] : member.ip))),
      groupMembers: new Map(),
      isStopping: false,
      hasStoreFailed: false,
    };
    runner.on('error', (error: Error & { code?: string }) => this.#onError(machine, process, error));
    runner.on('warning', ({ message }: Error) => this.#state.timeline.add(name, `warning: ${message}`));
    if (dataChecker !== null) {
      node?.listen({ prefix: '' }, (datum, key) => {
        // Ignore notifications while the node stops, because stop() emits committed changes even if they are
        // not yet persisted.
        if (!process.isStopping) dataChecker.onNotification(key, datum);
      });
    }
    if (isSecondCluster) return process;
    for (const { group } of this.#checker.groupCheckers)
      if (!machine.left.has(group)) this.joinGroup(machine, process, group);
    return process;
  }

  #transport(process: () => Process): Transport {
    const network = this.#network;
    const { options } = this.#state;
    return {
      start: async (_local, receive) => network.serve(process(), receive),
      request: (to, request) => network.request(process(), to, request),
      stop: async () => network.leave(process().runtime),
      ...(options.broadcasts && {
        // Each recipient's request and reply are subject to their own faults.
        broadcast: (to, request, { answered }) => {
          for (const ip of to)
            network.request(process(), ip, request).then(
              (reply) => answered(ip, reply),
              () => {},
            );
        },
      }),
    };
  }

  /** Starts observing the process in `group`, joining the group if necessary. */
  joinGroup(machine: Machine, process: Process, group: string): void {
    const peer = process.node ?? (process.groupHost?.group(group) as SimPeer);
    const member = new GroupMember(process, group, peer);
    process.groupMembers.set(group, member);
    this.#listen(machine, member);
    if (this.#state.options.runsJobs) this.#runJob(member);
  }

  /** Runs a well-behaved job: it checks the signal before each step, and finishes any step it starts. */
  #runJob(member: GroupMember): void {
    const groupChecker = this.#checker.forGroup(member.group);
    const working = member.peer.whileLeader(async ({ signal, fencingToken }) => {
      while (!signal.aborted) {
        groupChecker.onJobStep(member, fencingToken);
        await member.process.runtime.sleep(this.#steps.skewed(STEP_MS / 50, STEP_MS));
        member.isInJobStep = false;
      }
    });
    working.catch(() => {}); // The `error` event already reports this failure.
  }

  #listen(machine: Machine, member: GroupMember): void {
    const { timeline } = this.#state;
    const { commits } = this.#checker;
    const { peer, group, process } = member;
    const groupChecker = this.#checker.forGroup(group);
    const note = (what: string): void => timeline.add(member.label, what);
    peer.on('makeLeader', ({ leader, term }: MakeLeaderEvent) => {
      const isOwn = leader.ip === member.ip;
      note(`${isOwn ? 'leads' : `follows ${leader.ip}`} in term ${term}`);
      if (isOwn) groupChecker.onMakeLeader(member, term);
    });
    peer.on('leaderElectFinished', ({ term }: MakeLeaderEvent) => {
      note(`wins term ${term}`);
      groupChecker.onElectionWon(member, term);
      if (process.dataChecker !== null) commits?.onWin(member.name, term, process.dataChecker.held);
      this.#state.onTrigger(machine, 'wins', group);
    });
    peer.on('leaderLost', ({ leader, term }: MakeLeaderEvent) =>
      note(`loses ${leader.ip}, the leader of term ${term}`),
    );
    peer.on('makeLeader', (event: MakeLeaderEvent) => this.#checker.events.onMakeLeader(member, event));
    peer.on('leaderLost', (event: MakeLeaderEvent) => this.#checker.events.onLeaderLost(member, event));
    peer.on('stateChange', ({ from, to, term }: { from: string; to: string; term: number }) =>
      note(`${from} > ${to} in term ${term}`),
    );
  }
}
