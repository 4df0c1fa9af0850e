import { canLead } from '../../core/registry/members.ts';
import { compareRevisions } from '../../core/revision.ts';
import { type ClusterView, describeHungStore, type HealthInput, type Votes } from './cluster-view.ts';
import { hasBadMessages, hasData, idsOf, isUnreachable, type MemberStatus } from './member-status.ts';
import { describeRecovery, hasRegistryState } from './recovery-advice.ts';
import { describeHandover } from './waits.ts';
import { supersededText } from './warnings.ts';

const SEE_MEMBER = 'If the cluster has no leader, see the health of a member';
const NO_PEER_ANSWERS = 'No peer answers, so this node may be the one that is cut off';
const RECOVER_ONLY_ONE =
  'Nodes that cannot reach each other may advise different recoveries, but only one node may ever be recovered, or there will be two clusters';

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
  const hungStore = describeHungStore(view);
  if (hungStore !== null)
    return {
      cause: hungStore,
      advice: ['Until the save ends, this node cannot vote or learn who the leader is'],
    };
  if (supersededBy !== undefined) return { cause: supersededText(self.ip, supersededBy), advice: [] };
  if (self.unlistedLeader !== undefined) return { cause: 'The member lists differ', advice: [] };
  if (view.linkDoubt?.isCutOff) return { cause: 'The other nodes may still have a leader', advice: [] };
  if (view.departingLeader === self.ip)
    return {
      cause: `${self.ip} is being removed, and is waiting for the other voters to catch up`,
      advice: [],
    };
  if (view.handover !== undefined) return { cause: describeHandover(view.handover), advice: [] };
  if (view.interimLeader !== undefined)
    return {
      cause: `${view.interimLeader} has priority 0, and is passing its data to a voter that can lead`,
      advice: [],
    };
  if (voters.length === 0)
    return {
      cause: `${self.ip} has not joined a cluster yet`,
      advice: [`Call addPeer('${self.ip}') on a member, unless it is already listed`, SEE_MEMBER],
    };
  if (view.startupWaitMs > 0)
    return {
      cause: `${self.ip} is in its startup wait for another ${view.startupWaitMs} ms`,
      advice: ['The wait is deliberate, because a previous leader may still hold a lease'],
    };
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
      advice: adviseRecovery('To keep using the cluster,', view, votes),
    };
  // A removed node cannot count the available voters, because they all reject its requests.
  if (self.removal === 'committed')
    return { cause: `${self.ip} is not in its own member list`, advice: [SEE_MEMBER] };
  const noQuorum = `No quorum: ${available.length} of ${voters.length} voters can vote, and an election needs ${quorum}`;
  if (voters.length - nonVoting.filter(({ noVote }) => noVote === 'lostData').length < quorum)
    return { cause: noQuorum, advice: adviseRecovery('No election can succeed:', view, votes) };
  if (available.length < quorum) return diagnoseNoQuorum(noQuorum, view, votes);
  if (!available.some((voter) => canWin(voter, votes))) return diagnoseCandidates(view, votes);
  return {
    cause: 'An election is pending',
    advice: isHost ? ['If this persists, check that every host has opened the same groups'] : [],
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
 * Diagnoses a cluster that has a quorum, but no voter that could win an election. With a registry, editing
 * the `members` option does not help, because the priorities are stored with the data.
 */
function diagnoseCandidates(view: ClusterView, votes: Votes): Diagnosis {
  const cause = 'No election can succeed: every available voter has priority 0';
  if (!votes.voters.some(hasRegistryState))
    return { cause, advice: ['Start a voter with a priority above 0, or raise the priority of one'] };
  const { readmits } = view;
  const successors = idsOf([...votes.available, ...(readmits ? votes.nonVoting : [])].filter(canLead));
  if (successors.length > 0)
    return {
      cause: `${successors.join(' or ')} must first receive the newest data from a voter with priority 0`,
      advice: [],
    };
  return {
    cause,
    advice: [
      'Start a voter with a priority above 0',
      ...(readmits ? ['If it has lost its store, start it with an empty store and `members: []`'] : []),
      ...adviseRecovery('If there is none,', view, votes),
    ],
  };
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
  const garbled = idsOf(peers.filter(hasBadMessages));
  if (absent.every(({ ip }) => garbled.includes(ip)))
    return { cause: `${self.ip} is waiting for a valid reply from ${idsOf(absent).join(', ')}`, advice: [] };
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

function diagnoseNoQuorum(cause: string, view: ClusterView, votes: Votes): Diagnosis {
  const { voters } = votes;
  // Do not advise a restart if this node's event loop is slow, because requests can then time out even though
  // every peer is running.
  if (view.self.eventLoopDelay && voters.some(({ problem }) => problem?.code === 'TIMEOUT'))
    return { cause, advice: [] };
  const start = adviseStart(voters);
  // Recovery would add another leader to the one that a voter already hears.
  if (voters.some(({ unlistedLeader }) => unlistedLeader !== undefined)) return { cause, advice: start };
  // Suggest `bootstrap` only if the cluster may be new. If the cluster already exists, `bootstrap` could
  // create a second cluster.
  const mayBeNew =
    !hasData(view.self) && voters.every((voter) => voter.noVote === 'emptyStore' || isUnreachable(voter));
  if (mayBeNew) return { cause, advice: [...start, describeFirstStart(view.isHost)] };
  const recovery = start.length === 0 ? [] : adviseRecovery('If a quorum is permanently lost,', view, votes);
  if (recovery.length === 0) return { cause, advice: start };
  // If the transport's medium is down, every node gets here, and names itself as the one to recover.
  return {
    cause: view.peers.every(isUnreachable) ? `${NO_PEER_ANSWERS}. ${cause}` : cause,
    advice: [...start, RECOVER_ONLY_ONE, ...recovery],
  };
}

/** Recovery would destroy a working cluster that this node merely cannot hear. */
function adviseRecovery(condition: string, view: ClusterView, votes: Votes): readonly string[] {
  if (view.linkDoubt !== undefined || view.isLossUnconfirmed) return [];
  return [`${condition} ${describeRecovery(view, votes)}`];
}
