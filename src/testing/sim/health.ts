import type { Health } from '../../wire/metrics-reply.js';
import { isGone } from './quorums.js';
import type { Place } from './scene.js';
import type { World } from './world.js';

type Facts = Pick<Health, 'ok' | 'failuresTolerated' | 'missing' | 'nonVoting'>;

/** HEALTH: once the faults have settled, the health of every member agrees with what is on the disks. */
export function checkHealth(world: World): void {
  for (const place of world.liveMembers) {
    const health = place.process?.runner.metrics?.().health;
    // An older build does not count votes.
    if (health?.nonVoting === undefined) continue;
    const [reported, actual] = [describe(health as Facts), describe(factsFor(place, world))];
    if (reported !== actual)
      world.scene.report('HEALTH', place.ip, `reports ${reported} instead of ${actual}: ${health.text}`);
  }
}

function factsFor(place: Place, world: World): Facts {
  const voterIds = world.checker.ledger?.voters ?? world.scene.firstVoters;
  const voters = world.scene.places.filter(({ ip }) => voterIds.has(ip));
  const running = voters.filter((voter) => !isGone(voter));
  const able = running.filter((voter) => world.checker.quorums.remembers(voter));
  const isLeader = [...(place.process?.parts.values() ?? [])].some(({ peer }) => peer.state === 'LEADER');
  const missing = isLeader ? world.members.filter(isGone) : [];
  const nonVoting = running.filter((voter) => !able.includes(voter) && (isLeader || voter === place));
  const spareVotes = able.length - (Math.floor(voters.length / 2) + 1);
  const spareCandidates = able.filter(({ member }) => member.priority > 0).length - 1;
  return {
    ok: nonVoting.length === 0 && missing.length === 0,
    failuresTolerated: isLeader ? Math.min(spareVotes, spareCandidates) : null,
    missing: missing.map(({ ip }) => ip),
    nonVoting: nonVoting.map(({ ip }) => ip),
  };
}

function describe({ ok, failuresTolerated, missing, nonVoting }: Facts): string {
  return JSON.stringify({
    ok,
    failuresTolerated,
    missing: missing.toSorted(),
    nonVoting: nonVoting.toSorted(),
  });
}
