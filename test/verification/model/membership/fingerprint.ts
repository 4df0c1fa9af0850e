import type { RaftCore } from '../../../../src/core/core.ts';
import { isFoundingRecord } from '../../../../src/core/joining/rejoin.ts';
import type { MemberChange } from '../../../../src/core/registry/members.ts';
import { applicantsOf } from './leader-fields.ts';
import { NODES, NOW } from './setting.ts';

// These functions extract the volatile state of a core that affects its later behavior.

/** Returns the part of the core's state that still matters after any lease has expired. */
export function lastingState(core: RaftCore): unknown {
  const { self, registry, peers } = core;
  return [
    [registry?.datums.base, self.state, NODES.filter((ip) => peers.contains(ip))],
    [peers.leader?.ip, peers.lastLeader?.term === self.term, [...(peers.state.votes ?? [])].sort()],
    [bootstrapState(core), core.rejoining ? [] : core.awaitedVoters, rejoinState(core)],
  ];
}

/** Returns the state that a leader forgets when it steps down. */
export function leaderState(core: RaftCore): unknown {
  const { self, registry } = core;
  if (self.state !== 'LEADER' || registry === null) return null;
  const change = queuedChange(core);
  return [
    [...registry.state.progress].map(([ip, each]) => [
      ip,
      each.match,
      each.from,
      each.isExcluded,
      each.store,
    ]),
    applicantsOf(registry)
      .map(([ip, { store }]) => [ip, store])
      .sort(),
    registry.memberChanges.isReadmitting,
    change && [change, NODES.filter((ip) => registry.state.progress.get(ip)?.sentAt === NOW)],
  ];
}

/** Returns the membership change that this leader has accepted but not yet appended. */
export function queuedChange({ registry }: RaftCore): MemberChange | null {
  return registry?.memberChanges.queued?.write?.change ?? null;
}

/** Returns the voters that a node must wait for before its first campaign in a new cluster. */
export function awaitedFounders(core: RaftCore): readonly string[] {
  return core.rejoining ? [] : core.awaitedVoters.map(({ ip }) => ip).sort();
}

function bootstrapState({ state, self, registry }: RaftCore): unknown {
  const { bootstrapPeerIds: founders, bootstrapTerm: foundingTerm } = state;
  // After the first election, the ids of the cluster's original members matter only to a core that has a
  // registry.
  return [registry === null && self.term > foundingTerm ? [] : founders.toSorted(), foundingTerm];
}

function rejoinState({ state }: RaftCore): unknown {
  if (state.rejoin === null) return null;
  const { seenTerm, unlistedBy, answers } = state.rejoin.state;
  const replies = [...answers].map(([ip, reply]) => [
    ip,
    [reply.term, reply.empty, reply.rejoinId, reply.founder, isFoundingRecord(reply)],
  ]);
  return [seenTerm, unlistedBy, replies.sort()];
}
