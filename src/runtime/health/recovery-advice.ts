import { compareRevisions, NO_REVISION } from '../../core/revision.js';
import type { ClusterView, Votes } from './cluster-view.js';
import { hasData, type MemberStatus } from './member-status.js';

/**
 * Describes the whole recovery procedure. Without registry data, `recover` cannot change the member list, so
 * every member has to run.
 *
 * With data, this node's member list may be outdated and omit the best survivor, so the operator has to
 * confirm the choice.
 */
export function describeRecovery(view: ClusterView, votes: Votes): string {
  const { self } = view;
  const survivors = findSurvivors(view, votes);
  const [best] = survivors.toSorted(compareSurvivors);
  const isKnown = best !== undefined && survivors.every(({ revision }) => !self.revision || revision);
  const command = isKnown
    ? `run \`raftbeat recover ${best.ip} PATH\` on ${best.ip}`
    : 'run `raftbeat recover ID PATH` on the one with the newest data';
  if (!(isKnown ? hasRegistryState(best) : self.revision))
    return `stop every node, ${command}, and start every member, giving each lost one an empty store`;
  const check = isKnown
    ? `confirm with \`raftbeat state\` that no survivor has a higher revision than ${best.ip}, `
    : '';
  return `${check}stop every node, ${command}, start it, and add the others with \`raftbeat members\``;
}

/**
 * The voters that have a store, and any other node that holds data, such as an observer or a peer with
 * another member list.
 */
function findSurvivors(
  { self, peers }: ClusterView,
  { available, nonVoting }: Votes,
): readonly MemberStatus[] {
  const voters = [...available, ...nonVoting.filter(({ noVote }) => noVote === 'lostData')];
  return [self, ...peers].filter((member) => voters.includes(member) || hasData(member));
}

/** Whether `recover` can tell from the member's store that it has a registry. */
export function hasRegistryState(member: MemberStatus): boolean {
  return hasData(member) || member.noVote === 'lostData';
}

/** Puts the best node to recover first. Every node must name the same one, so the id breaks ties. */
function compareSurvivors(a: MemberStatus, b: MemberStatus): number {
  return (
    compareRevisions(b.revision ?? NO_REVISION, a.revision ?? NO_REVISION) ||
    Number(hasRegistryState(b)) - Number(hasRegistryState(a)) ||
    Number(canVote(b)) - Number(canVote(a)) ||
    (a.ip < b.ip ? -1 : 1)
  );
}

function canVote({ noVote, observer }: MemberStatus): boolean {
  return noVote === null && !observer;
}
