import { compareRevisions, NO_REVISION } from '../../core/revision.ts';
import type { ClusterView, Votes } from './cluster-view.ts';
import { hasData, idsOf, type MemberStatus } from './member-status.ts';

/** Nodes that kept their old stores could elect a second leader. */
const ADD_THE_OTHERS =
  'start the others with empty stores and `members: []`, and add them with `raftbeat members`';

/**
 * Describes the whole recovery procedure. Without registry data, `recover` cannot change the member list, so
 * the operator has to start every member afterwards.
 *
 * With registry data, this node's member list may be outdated and omit the best surviving node. The operator
 * therefore has to confirm which node to recover from.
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
  const steps = `${check}stop every node, ${command}, start it, ${ADD_THE_OTHERS}`;
  return [steps, ...describeZeroPriorities(view, isKnown ? best : undefined)].join('. ');
}

/**
 * Describes how to give priority 0 back to the members that have it now. Otherwise they could become the
 * leader after a recovery, although they may be unable to run the jobs.
 */
function describeZeroPriorities(
  { self, peers }: ClusterView,
  recovered: MemberStatus | undefined,
): readonly string[] {
  // A removed node reports priority 0 for itself, whatever its priority was.
  const members = self.removal === undefined ? [self, ...peers] : peers;
  const witnesses = members.filter(({ priority }) => priority === 0);
  if (witnesses.length === 0) return [];
  const others = idsOf(witnesses.filter((voter) => voter !== recovered));
  const ip = witnesses.find((voter) => voter === recovered)?.ip;
  return [
    ...(others.length === 0 ? [] : [`Add ${others.join(', ')} with \`--priority 0\``]),
    ...(ip === undefined ? [] : describeDemotion(ip)),
    'Keep `follow` off until then, because it adds nodes with priority 1',
  ];
}

function describeDemotion(ip: string): readonly string[] {
  return [
    `Recovery gives ${ip} priority 1, so it becomes the leader`,
    `To undo that, promote a node with a priority above 0, then remove ${ip} and add it with \`--priority 0\``,
  ];
}

/**
 * Returns the nodes that a recovery could start from. These are the voters that have a store, and any other
 * node that holds data, such as an observer or a peer with another member list.
 */
function findSurvivors(
  { self, peers }: ClusterView,
  { available, nonVoting }: Votes,
): readonly MemberStatus[] {
  const voters = [...available, ...nonVoting.filter(({ noVote }) => noVote === 'lostData')];
  return [self, ...peers].filter((member) => voters.includes(member) || hasData(member));
}

/**
 * Whether the member's store shows that the cluster uses a registry. The `recover` command can detect a
 * registry only from such a store.
 */
export function hasRegistryState(member: MemberStatus): boolean {
  return hasData(member) || member.noVote === 'lostData';
}

/**
 * Sorts the surviving nodes so that the best node to recover from comes first. The id breaks ties, because
 * every node must recommend the same survivor.
 */
function compareSurvivors(a: MemberStatus, b: MemberStatus): number {
  return (
    compareRevisions(b.revision ?? NO_REVISION, a.revision ?? NO_REVISION) ||
    Number(hasRegistryState(b)) - Number(hasRegistryState(a)) ||
    Number(b.priority > 0) - Number(a.priority > 0) ||
    Number(canVote(b)) - Number(canVote(a)) ||
    (a.ip < b.ip ? -1 : 1)
  );
}

function canVote({ noVote, observer }: MemberStatus): boolean {
  return noVote === null && !observer;
}
