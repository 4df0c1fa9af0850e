import type { Health } from '../../wire/metrics-reply.ts';
import { isGone } from './fault-guard.ts';
import type { Simulation } from './simulation.ts';
import type { Machine } from './state.ts';

type HealthFacts = Pick<Health, 'ok' | 'failuresTolerated' | 'missing' | 'nonVoting'>;

/**
 * Checks that the health reported by every member matches the real state of the machines and their disks.
 * Called after the faults end.
 */
export function checkHealth(sim: Simulation): void {
  for (const machine of sim.liveMembers) {
    const health = machine.process?.runner.metrics?.().health;
    // A custom class need not report its health.
    if (health === undefined) continue;
    const [reported, actual] = [describe(health), describe(expectedHealth(machine, sim))];
    if (reported !== actual)
      sim.state.report('HEALTH', machine.ip, `reports ${reported} instead of ${actual}: ${health.text}`);
  }
}

function expectedHealth(machine: Machine, sim: Simulation): HealthFacts {
  const voterIds = sim.checker.commits?.voters ?? sim.state.firstVoters;
  const voters = sim.state.machines.filter(({ ip }) => voterIds.has(ip));
  const running = voters.filter((voter) => !isGone(voter));
  const voting = running.filter((voter) => sim.checker.faultGuard.hasVotingHistory(voter));
  const isLeader = [...(machine.process?.groupMembers.values() ?? [])].some(
    ({ peer }) => peer.state === 'LEADER',
  );
  const missing = isLeader ? sim.members.filter(isGone) : [];
  const nonVoting = running.filter((voter) => !voting.includes(voter) && (isLeader || voter === machine));
  const spareVotes = voting.length - (Math.floor(voters.length / 2) + 1);
  const spareCandidates = voting.filter(({ member }) => member.priority > 0).length - 1;
  return {
    ok: nonVoting.length === 0 && missing.length === 0,
    failuresTolerated: isLeader ? Math.min(spareVotes, spareCandidates) : null,
    missing: missing.map(({ ip }) => ip),
    nonVoting: nonVoting.map(({ ip }) => ip),
  };
}

function describe({ ok, failuresTolerated, missing, nonVoting }: HealthFacts): string {
  return JSON.stringify({
    ok,
    failuresTolerated,
    missing: missing.toSorted(),
    nonVoting: nonVoting.toSorted(),
  });
}
