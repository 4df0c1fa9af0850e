import type { RaftRequest } from '../../core/messages.ts';
import type { PeerSnapshot } from '../../core/peer.ts';
import { type Fault, type FaultKind, type LinkWeather, rounded } from './faults.ts';
import type { Simulation } from './simulation.ts';
import type { Machine } from './state.ts';

type Undo = () => Promise<void> | undefined | void;

interface FaultContext {
  readonly sim: Simulation;
  readonly fault: Fault;
  readonly machine: Machine;
  /** The group in which the trigger fired, if the fault has a trigger. */
  readonly group: string | undefined;
  /** The actual maximum clock drift, which may exceed what the nodes assume. */
  readonly clockError: number;
}

/** Starts a fault and returns its cleanup function, if any. */
type Injector = (context: FaultContext) => Undo | undefined | Promise<Undo | undefined>;

const INJECTORS: Readonly<Record<FaultKind, Injector>> = {
  weather: ({ sim, machine, fault: { weather = {}, choice } }) =>
    degrade(sim, weather, (from, to) => choice < 0.7 || from === machine || to === machine),
  isolate: ({ sim, machine }) => block(sim, (from, to) => from === machine || to === machine),
  mute: ({ sim, machine }) => block(sim, (from) => from === machine),
  deafen: ({ sim, machine }) => block(sim, (_from, to) => to === machine),
  cut: ({ sim, machine, fault }) => {
    const other = sim.state.machines[fault.other];
    const isBothWays = fault.choice < 0.5;
    return block(
      sim,
      (from, to) => (from === machine && to === other) || (isBothWays && from === other && to === machine),
    );
  },
  split: ({ sim, fault }) => {
    const sides = Math.floor(fault.choice * 2 ** sim.state.machines.length);
    const side = (machine: Machine): number => (sides >> sim.state.machines.indexOf(machine)) & 1;
    return block(sim, (from, to) => side(from) !== side(to));
  },
  crash: ({ sim, machine, fault }) => crash(sim, [machine], fault.choice < 0.7),
  crashAll: ({ sim, fault }) => crash(sim, sim.state.machines, fault.choice < 0.7),
  restart,
  priority: (context) => {
    const { machine, fault } = context;
    const priority = machine.member.priority === 0 ? 0 : 1 + Math.floor(fault.choice * 3);
    machine.member = { ...machine.member, priority };
    return restart(context);
  },
  wipe: ({ sim, machine, fault }) => {
    if (!sim.checker.faultGuard.mayWipe(machine)) return undefined;
    const undo = crash(sim, [machine], true);
    sim.wipe(machine);
    if (!isSoleFounder(sim, machine)) return undo;
    // A node that started the cluster as its only member cannot detect that its disk was wiped. The node
    // starts a second cluster, unless the operator has emptied the node's `members` option. Simulate both
    // cases.
    const listsOnlyItself = sim.state.machines.every((other) => other === machine || other.isJoiner);
    machine.hasEmptyMemberList = !listsOnlyItself || fault.choice < 0.3;
    if (machine.hasEmptyMemberList) return undo;
    return sim
      .startSecondCluster(machine)
      .then(() => (fault.choice < 0.6 ? () => sim.repair(machine) : undefined));
  },
  late: ({ sim, machine }) => {
    if (machine.process !== null || machine.blockedBy !== null) return undefined;
    machine.blockedBy = 'late';
    return () => {
      machine.blockedBy = null;
      return sim.start(machine);
    };
  },
  /**
   * Crashes a node and keeps it down. This fault is skipped before the first election, because a new cluster
   * needs all of its nodes.
   */
  abandon: ({ sim, machine }) => {
    const hasHadLeader = sim.checker.groupCheckers.every(({ elections }) => elections.count > 0);
    if (!hasHadLeader || !sim.checker.faultGuard.mayAbandon(machine)) return undefined;
    sim.crash(machine, true);
    sim.state.timeline.add(machine.ip, 'stays down');
    machine.blockedBy = 'abandon';
    return undefined;
  },
  diskError: ({ machine: { disk }, fault }) => {
    disk.nextWriteFailure = fault.choice < 0.5 ? 'keepsFormer' : 'keepsNew';
    return () => {
      disk.nextWriteFailure = null;
    };
  },
  diskStall: ({ machine: { disk } }) => {
    disk.stall();
    return () => disk.resume();
  },
  stall: ({ machine: { process } }) => {
    if (process === null) return undefined;
    process.runtime.stall();
    return () => process.runtime.resume();
  },
  suspend: ({ machine: { process }, fault }) => {
    if (!process?.runtime.hasSeenClocks) return undefined;
    const { runtime } = process;
    return runtime.suspend(fault.choice < 0.5 ? runtime.monotonic : runtime.wall);
  },
  wallStep: ({ machine: { process }, fault: { choice, ms } }) => {
    if (process?.runtime.hasSeenClocks)
      process.runtime.stepWall((choice < 0.5 ? -1 : 1) * ms * (1 + choice * 10));
    return undefined;
  },
  drift: ({ machine, fault: { choice }, clockError }) => {
    const rate = (share: number): number => 1 + clockError * (Math.round((share % 1) * 4) / 2 - 1);
    machine.rates = { monotonic: rate(choice), wall: rate(choice * 10) };
    machine.process?.runtime.monotonic.change({ rate: machine.rates.monotonic });
    machine.process?.runtime.wall.change({ rate: machine.rates.wall });
    return undefined;
  },
  /**
   * Starts a second process with the same node id. That process exits before it is allowed to vote, because
   * the protocol does not cover two voters with one id.
   */
  clone: async ({ sim, machine, fault, clockError }) => {
    if (isSoleFounder(sim, machine)) return undefined;
    if (!sim.checker.faultGuard.mayBeEmpty(machine) || sim.checker.faultGuard.hasClone(machine))
      return undefined;
    const end = await sim.startClone(machine);
    const lifeMs = Math.min(fault.ms, machine.leaderTimeoutMs * (1 - clockError) * 0.99);
    sim.state.scheduler.after(lifeMs, end);
    return undefined;
  },
  forge,
  transfer: ({ sim, machine, fault: { choice, other }, group }) => {
    const to = choice < 0.5 ? sim.state.machines[other] : undefined;
    const member = machine.process?.groupMembers.get(group ?? sim.checker.pickGroup((choice * 4) % 1).group);
    if (to !== undefined) member?.namedSuccessors.add(to.ip);
    member?.peer.resign(to?.ip).catch(() => {});
    return undefined;
  },
  leave: async ({ sim, machine, fault, group = sim.checker.pickGroup(fault.choice).group }) => {
    if (!sim.checker.faultGuard.mayLeave(machine, group)) return undefined;
    await sim.leave(machine, group);
    return () => sim.join(machine, group);
  },
};

/** Whether the node would start a new cluster on its own if its disk were empty. */
function isSoleFounder({ state: { firstVoters } }: Simulation, { ip, hasEmptyMemberList }: Machine): boolean {
  return !hasEmptyMemberList && firstVoters.size === 1 && firstVoters.has(ip);
}

function degrade(
  sim: Simulation,
  weather: LinkWeather,
  isTarget: (from: Machine, to: Machine) => boolean,
): Undo {
  const { network } = sim;
  const { machines } = sim.state;
  const links = machines.flatMap((from) =>
    machines.filter((to) => to !== from && isTarget(from, to)).map((to) => [from.ip, to.ip] as const),
  );
  for (const [from, to] of links) network.addWeather(from, to, weather);
  return () => {
    for (const [from, to] of links) network.removeWeather(from, to, weather);
  };
}

function block(sim: Simulation, isBlocked: (from: Machine, to: Machine) => boolean): Undo {
  return degrade(sim, { loss: 1 }, isBlocked);
}

/** Crashes the machines, and returns a cleanup function that restarts those that are still down. */
function crash(sim: Simulation, machines: readonly Machine[], losesUnsaved: boolean): Undo {
  for (const machine of machines) sim.crash(machine, losesUnsaved);
  return async () => {
    for (const machine of machines) await sim.start(machine);
  };
}

async function restart({ sim, machine }: FaultContext): Promise<Undo> {
  await sim.stop(machine);
  return async () => {
    sim.crash(machine, false);
    await sim.start(machine);
  };
}

/** Sends a node a message from its own id or an unknown id, and checks that the node rejects it. */
function forge({ sim, machine, fault: { choice } }: FaultContext): undefined {
  const ip = choice % 0.5 < 0.25 ? machine.ip : 'stranger:1';
  const { group } = sim.checker.pickGroup((choice * 4) % 1);
  const term = (machine.process?.groupMembers.get(group)?.peer.term ?? 0) + 1;
  const request = choice < 0.5 ? forgedBeat(ip, term, group) : forgedVote(ip, term, group);
  sim.network.inject(machine.ip, request, (reply) => {
    const [answer = reply] = 'replies' in reply ? reply.replies : [];
    if (!('code' in answer)) sim.state.report('ERROR', machine.ip, `accepts a forged message from ${ip}`);
  });
}

function forgedBeat(ip: string, term: number, group: string): RaftRequest {
  if (group === '') return { type: 'beat', peer: forgedPeer(ip, term, 'LEADER'), datums: [] };
  const list = { since: 0, version: 1, led: [{ group, term }], unled: [] };
  return { type: 'beats', ip, process: 0, leaderTimeoutMs: 500, sentAt: 0, ...list };
}

function forgedVote(ip: string, term: number, group: string): RaftRequest {
  const request = { type: 'vote', peer: forgedPeer(ip, term, 'CANDIDATE') } as const;
  return group === '' ? request : { type: 'groups', requests: [{ group, request }] };
}

function forgedPeer(ip: string, term: number, state: PeerSnapshot['state']): PeerSnapshot {
  return { ip, voteFor: ip, term, leaderDueMs: 0, heartbeatDueMs: 0, state };
}

/**
 * Arranges for each fault to start at its scheduled time, or when a node performs the action in `fault.when`.
 */
export function inject(sim: Simulation, schedule: readonly Fault[], clockError: number): void {
  const { scheduler } = sim.state;
  const waiting = new Set<Fault>();
  const begin = async (fault: Fault, machine: Machine, group?: string): Promise<void> => {
    sim.state.timeline.add(machine.ip, `fault: ${JSON.stringify(fault, rounded)}`);
    if (fault.redeliverUntil !== undefined)
      sim.network.redeliver(
        machine.ip,
        (0.2 + fault.choice / 2) * machine.leaderTimeoutMs,
        fault.redeliverUntil,
      );
    const undo = await INJECTORS[fault.kind]({ sim, fault, machine, group, clockError });
    if (undo !== undefined) scheduler.at(fault.at + fault.ms, undo);
  };
  for (const fault of schedule) {
    scheduler.at(fault.at, () => {
      if (fault.when === undefined) return begin(fault, targetOf(sim, fault));
      waiting.add(fault);
      scheduler.at(fault.at + fault.ms, () => void waiting.delete(fault));
      return undefined;
    });
  }
  sim.state.onTrigger = (machine, trigger, group) => {
    for (const fault of waiting) {
      const isTarget = fault.peer === 'leader' || sim.state.machines[fault.peer] === machine;
      if (fault.when !== trigger || !isTarget) continue;
      // A transfer fault stays armed and fires on every trigger, so that leadership keeps moving while the
      // fault lasts.
      const isLasting = fault.kind === 'transfer';
      if (!isLasting) waiting.delete(fault);
      const delayMs = isLasting ? fault.choice ** 2 * 60 : Math.max(0, fault.choice - 0.5) * 4;
      scheduler.after(delayMs, () => begin(fault, machine, group));
    }
  };
}

function targetOf(sim: Simulation, { peer, other, choice }: Fault): Machine {
  const machine =
    peer === 'leader' ? (sim.leaderOf(choice) ?? sim.state.machines[other]) : sim.state.machines[peer];
  if (machine === undefined)
    throw new Error(`the fault schedule refers to node ${peer}, which does not exist`);
  return machine;
}
