import type { RaftRequest } from '../../core/messages.js';
import type { PeerSnapshot } from '../../core/peer.js';
import { type Fault, type FaultKind, type LinkWeather, rounded } from './faults.js';
import type { Place } from './scene.js';
import type { World } from './world.js';

type Undo = () => Promise<void> | undefined | void;

interface Strike {
  readonly world: World;
  readonly fault: Fault;
  readonly place: Place;
  /** The group in which the trigger fired, if the fault has a trigger. */
  readonly group: string | undefined;
  /** The actual maximum clock drift, which may exceed what the nodes assume. */
  readonly clockError: number;
}

/** Starts a fault and returns its cleanup function, if any. */
type Begin = (strike: Strike) => Undo | undefined | Promise<Undo | undefined>;

const BEGINS: Readonly<Record<FaultKind, Begin>> = {
  weather: ({ world, place, fault: { weather = {}, choice } }) =>
    worsen(world, weather, (from, to) => choice < 0.7 || from === place || to === place),
  isolate: ({ world, place }) => block(world, (from, to) => from === place || to === place),
  mute: ({ world, place }) => block(world, (from) => from === place),
  deafen: ({ world, place }) => block(world, (_from, to) => to === place),
  cut: ({ world, place, fault }) => {
    const other = world.scene.places[fault.other];
    const isBothWays = fault.choice < 0.5;
    return block(
      world,
      (from, to) => (from === place && to === other) || (isBothWays && from === other && to === place),
    );
  },
  split: ({ world, fault }) => {
    const sides = Math.floor(fault.choice * 2 ** world.scene.places.length);
    const side = (place: Place): number => (sides >> world.scene.places.indexOf(place)) & 1;
    return block(world, (from, to) => side(from) !== side(to));
  },
  crash: ({ world, place, fault }) => crash(world, [place], fault.choice < 0.7),
  crashAll: ({ world, fault }) => crash(world, world.scene.places, fault.choice < 0.7),
  restart,
  priority: (strike) => {
    const { place, fault } = strike;
    const priority = place.member.priority === 0 ? 0 : 1 + Math.floor(fault.choice * 3);
    place.member = { ...place.member, priority };
    return restart(strike);
  },
  wipe: ({ world, place, fault }) => {
    if (!world.checker.quorums.mayLose(place)) return undefined;
    const undo = crash(world, [place], true);
    world.wipe(place);
    if (!isSoleFounder(world, place)) return undo;
    // A sole founder cannot tell that it was wiped. Some operators have updated its `members` option, and some have not.
    const listsOnlyItself = world.scene.places.every((other) => other === place || other.isJoiner);
    place.hasEmptyList = !listsOnlyItself || fault.choice < 0.3;
    if (place.hasEmptyList) return undo;
    return world.stray(place).then(() => (fault.choice < 0.6 ? () => world.repair(place) : undefined));
  },
  late: ({ world, place }) => {
    if (place.process !== null || place.heldBy !== null) return undefined;
    place.heldBy = 'late';
    return () => {
      place.heldBy = null;
      return world.start(place);
    };
  },
  /** A new cluster needs all its nodes, so none is abandoned before the first election. */
  abandon: ({ world, place }) => {
    const hasHadLeader = world.checker.watches.every(({ ballots }) => ballots.elections > 0);
    if (!hasHadLeader || !world.checker.quorums.mayAbandon(place)) return undefined;
    world.crash(place, true);
    world.scene.timeline.add(place.ip, 'stays down');
    place.heldBy = 'abandon';
    return undefined;
  },
  diskError: ({ place: { disk }, fault }) => {
    disk.nextFails = fault.choice < 0.5 ? 'keepsFormer' : 'keepsNew';
    return () => {
      disk.nextFails = null;
    };
  },
  diskStall: ({ place: { disk } }) => {
    disk.stall();
    return () => disk.resume();
  },
  stall: ({ place: { process } }) => {
    if (process === null) return undefined;
    process.host.stall();
    return () => process.host.resume();
  },
  suspend: ({ place: { process }, fault }) => {
    if (!process?.host.hasSeenClocks) return undefined;
    const { host } = process;
    return host.suspend(fault.choice < 0.5 ? host.monotonic : host.wall);
  },
  wallStep: ({ place: { process }, fault: { choice, ms } }) => {
    if (process?.host.hasSeenClocks) process.host.stepWall((choice < 0.5 ? -1 : 1) * ms * (1 + choice * 10));
    return undefined;
  },
  drift: ({ place, fault: { choice }, clockError }) => {
    const rate = (share: number): number => 1 + clockError * (Math.round((share % 1) * 4) / 2 - 1);
    place.rates = { monotonic: rate(choice), wall: rate(choice * 10) };
    place.process?.host.monotonic.change({ rate: place.rates.monotonic });
    place.process?.host.wall.change({ rate: place.rates.wall });
    return undefined;
  },
  /** The clone exits before its startup wait ends, because the protocol does not cover two voters with one id. */
  clone: async ({ world, place, fault, clockError }) => {
    if (isSoleFounder(world, place)) return undefined;
    if (!world.checker.quorums.mayBeEmpty(place) || world.checker.quorums.hasClone(place)) return undefined;
    const end = await world.clone(place);
    const lifeMs = Math.min(fault.ms, place.leaderTimeoutMs * (1 - clockError) * 0.99);
    world.scene.scheduler.after(lifeMs, end);
    return undefined;
  },
  forge,
  transfer: ({ world, place, fault: { choice, other }, group }) => {
    const to = choice < 0.5 ? world.scene.places[other] : undefined;
    const part = place.process?.parts.get(group ?? world.checker.watchOf((choice * 4) % 1).group);
    part?.peer.resign(to?.ip).catch(() => {});
    return undefined;
  },
  leave: async ({ world, place, fault, group = world.checker.watchOf(fault.choice).group }) => {
    if (!world.checker.quorums.mayLeave(place, group)) return undefined;
    await world.leave(place, group);
    return () => world.join(place, group);
  },
};

/** Whether the node would found a cluster of its own with an empty disk. */
function isSoleFounder({ scene: { firstVoters } }: World, { ip, hasEmptyList }: Place): boolean {
  return !hasEmptyList && firstVoters.size === 1 && firstVoters.has(ip);
}

function worsen(world: World, weather: LinkWeather, isMeant: (from: Place, to: Place) => boolean): Undo {
  const { network } = world;
  const { places } = world.scene;
  const links = places.flatMap((from) =>
    places.filter((to) => to !== from && isMeant(from, to)).map((to) => [from.ip, to.ip] as const),
  );
  for (const [from, to] of links) network.addWeather(from, to, weather);
  return () => {
    for (const [from, to] of links) network.removeWeather(from, to, weather);
  };
}

function block(world: World, isBlocked: (from: Place, to: Place) => boolean): Undo {
  return worsen(world, { loss: 1 }, isBlocked);
}

/** The cleanup restarts the nodes that are still down. */
function crash(world: World, places: readonly Place[], losesUnsaved: boolean): Undo {
  for (const place of places) world.crash(place, losesUnsaved);
  return async () => {
    for (const place of places) await world.start(place);
  };
}

async function restart({ world, place }: Strike): Promise<Undo> {
  await world.stop(place);
  return async () => {
    world.crash(place, false);
    await world.start(place);
  };
}

/** A node must reject a message from its own id or an unknown one. */
function forge({ world, place, fault: { choice } }: Strike): undefined {
  const ip = choice % 0.5 < 0.25 ? place.ip : 'stranger:1';
  const { group } = world.checker.watchOf((choice * 4) % 1);
  const term = (place.process?.parts.get(group)?.peer.term ?? 0) + 1;
  const request = choice < 0.5 ? forgedBeat(ip, term, group) : forgedVote(ip, term, group);
  world.network.inject(place.ip, request, (reply) => {
    const [answer = reply] = 'replies' in reply ? reply.replies : [];
    if (!('code' in answer)) world.scene.report('ERROR', place.ip, `accepts a forged message from ${ip}`);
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

/** Arms each fault to start at its scheduled time or on its trigger. */
export function inject(world: World, schedule: readonly Fault[], clockError: number): void {
  const { scheduler } = world.scene;
  const waiting = new Set<Fault>();
  const strike = async (fault: Fault, place: Place, group?: string): Promise<void> => {
    world.scene.timeline.add(place.ip, `fault: ${JSON.stringify(fault, rounded)}`);
    const undo = await BEGINS[fault.kind]({ world, fault, place, group, clockError });
    if (undo !== undefined) scheduler.at(fault.at + fault.ms, undo);
  };
  for (const fault of schedule) {
    scheduler.at(fault.at, () => {
      if (fault.when === undefined) return strike(fault, targetOf(world, fault));
      waiting.add(fault);
      scheduler.at(fault.at + fault.ms, () => void waiting.delete(fault));
      return undefined;
    });
  }
  world.scene.onTrigger = (place, trigger, group) => {
    for (const fault of waiting) {
      const isMeant = fault.peer === 'leader' || world.scene.places[fault.peer] === place;
      if (fault.when !== trigger || !isMeant) continue;
      // Each winner resigns while this fault lasts, so leadership keeps moving.
      const isLasting = fault.kind === 'transfer';
      if (!isLasting) waiting.delete(fault);
      const delayMs = isLasting ? fault.choice ** 2 * 60 : Math.max(0, fault.choice - 0.5) * 4;
      scheduler.after(delayMs, () => strike(fault, place, group));
    }
  };
}

function targetOf(world: World, { peer, other, choice }: Fault): Place {
  const place =
    peer === 'leader' ? (world.leaderOf(choice) ?? world.scene.places[other]) : world.scene.places[peer];
  if (place === undefined) throw new Error(`the fault schedule refers to node ${peer}, which does not exist`);
  return place;
}
