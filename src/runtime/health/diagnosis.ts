import { canLead } from '../../core/registry/members.js';
import { compareRevisions } from '../../core/revision.js';
import type { ClusterView, HealthInput, Votes } from './cluster-view.js';
import { hasData, idsOf, isUnreachable, type MemberStatus } from './member-status.js';
import { describeRecovery, hasRegistryState } from './recovery-advice.js';
import { supersededText } from './warnings.js';

const SEE_MEMBER = 'If the cluster has no leader, see the health of a member';

interface Diagnosis {
  readonly cause: string;
  readonly advice: readonly string[];
}

/**
 * Finds the reason why there is no leader. The advice never suggests recovery while any peer reports another
 * node as the leader, because recovery can lose writes.
 */
export function diagnose(view: HealthInput, votes: Votes): Diagnosis {
  const { self, peers, isHost, supersededBy } = view;
  const { voters, available, nonVoting, quorum } = votes;
  if (supersededBy !== undefined) return { cause: supersededText(self.ip, supersededBy), advice: [] };
  if (view.departingLeader === self.ip) return diagnoseDeparture(view, votes);
  if (voters.length === 0)
    return {
      cause: `${self.ip} has not joined a cluster yet`,
      advice: [`Call addPeer('${self.ip}') on a member, unless it is already listed`, SEE_MEMBER],
    };
  if (view.startupWaitMs > 0)
    return { cause: `${self.ip} is in its startup wait for another ${view.startupWaitMs} ms`, advice: [] };
  const follower = peers.find(({ leader }) => typeof leader === 'string');
  if (follower !== undefined)
    return {
      cause: `${follower.ip} reports ${follower.leader} as the leader, but this node is not following it`,
      advice:
        self.observer || follower.noVote === 'removed'
          ? [`If this persists, see the health of ${follower.leader}`]
          : [],
    };
  const waiting = diagnoseFirstStart(view);
  if (waiting !== null) return waiting;
  if (voters.every(({ priority }) => priority === 0) && voters.some(hasRegistryState))
    return {
      cause: 'No election can succeed: no voter has a priority above 0',
      advice: [`To keep using the cluster, ${describeRecovery(view, votes)}`],
    };
  // A removed node cannot count the available voters, because they all reject its requests.
  if (self.removal === 'committed')
    return { cause: `${self.ip} is not in its own member list`, advice: [SEE_MEMBER] };
  const noQuorum = `No quorum: ${available.length} of ${voters.length} voters can vote, and an election needs ${quorum}`;
  if (voters.length - nonVoting.filter(({ noVote }) => noVote === 'lostData').length < quorum)
    return { cause: noQuorum, advice: [`No election can succeed: ${describeRecovery(view, votes)}`] };
  if (available.length < quorum) return { cause: noQuorum, advice: adviseRestart(view, votes) };
  if (!available.some((voter) => canWin(voter, votes)))
    return {
      cause: 'No election can succeed: every available voter has priority 0 or lacks the newest data',
      advice: adviseCandidate(view, votes),
    };
  return {
    cause: 'An election is pending',
    advice: isHost ? ['If this persists, check that every host has opened the same groups'] : [],
  };
}

/** Diagnoses a leader that has appended its own removal, and is waiting for it to commit. */
function diagnoseDeparture(view: ClusterView, votes: Votes): Diagnosis {
  const removed = `${view.self.ip} is being removed`;
  const successors = idsOf(votes.available.filter(canLead));
  if (successors.length > 0)
    return { cause: `${removed}, and is waiting for ${successors.join(' or ')} to catch up`, advice: [] };
  return {
    cause: `${removed}, and no available voter can succeed it`,
    advice: [
      ...adviseStart(votes.voters.filter(canLead)),
      `If no voter with a priority above 0 can return with its store, ${describeRecovery(view, votes)}`,
    ],
  };
}

/**
 * Whether a voter could win an election. A voter cannot win if too many other voters have newer data, because
 * they would deny it their votes.
 */
function canWin({ priority, revision }: MemberStatus, { available, quorum }: Votes): boolean {
  const supporters = available.filter(
    (voter) => !revision || !voter.revision || compareRevisions(revision, voter.revision) >= 0,
  );
  return priority > 0 && supporters.length >= quorum;
}

/**
 * Returns advice for a cluster in which no node can become the leader. With a registry, editing the `members`
 * option does not help, because the priorities are stored with the data.
 */
function adviseCandidate(view: ClusterView, votes: Votes): readonly string[] {
  const { departingCandidate } = view;
  const example =
    departingCandidate === undefined ? '' : `, such as ${departingCandidate}, whose removal is not committed`;
  const start = `Start an up-to-date voter with a priority above 0${example}`;
  return votes.voters.some(hasRegistryState)
    ? [start, `If there is none, ${describeRecovery(view, votes)}`]
    : [`${start}, or raise the priority of one`];
}

/**
 * Diagnoses a new cluster by naming the nodes that it is waiting for. It never advises recovery, because
 * there is nothing to recover.
 */
function diagnoseFirstStart({ self, peers, isHost, awaited = [] }: ClusterView): Diagnosis | null {
  if (awaited.length === 0) return null;
  const absent = awaited.filter(({ isRunning }) => !isRunning);
  if (absent.length === 0)
    return {
      cause: `The first election is waiting for the startup wait of ${idsOf(awaited).join(', ')}`,
      advice: [],
    };
  return {
    cause: `${self.ip} is waiting for ${idsOf(absent).join(', ')}`,
    advice: [...adviseStart(peers.filter(({ observer }) => !observer)), describeFirstStart(isHost)],
  };
}

function describeFirstStart(isHost: boolean): string {
  const rule = isHost
    ? 'A new group must be opened on every host'
    : 'A new cluster needs every member running';
  return `${rule}, unless a quorum of them has bootstrap: true`;
}

function adviseStart(voters: readonly MemberStatus[]): readonly string[] {
  const down = idsOf(voters.filter(isUnreachable));
  return down.length === 0 ? [] : [`Start or reconnect ${down.join(', ')}`];
}

function adviseRestart(view: ClusterView, votes: Votes): readonly string[] {
  const { voters } = votes;
  // Do not advise a restart if this node's event loop is slow, because requests can then time out even though
  // every peer is running.
  if (view.self.eventLoopDelay && voters.some(({ problem }) => problem?.code === 'TIMEOUT')) return [];
  const start = adviseStart(voters);
  // Suggest `bootstrap` only if the cluster may be new. If the cluster already exists, `bootstrap` could
  // create a second cluster.
  const mayBeNew =
    !hasData(view.self) && voters.every((voter) => voter.noVote === 'emptyStore' || isUnreachable(voter));
  if (mayBeNew) return [...start, describeFirstStart(view.isHost)];
  return start.length === 0
    ? []
    : [...start, `If a quorum is permanently lost, ${describeRecovery(view, votes)}`];
}
