/** A condition that needs an operator's attention, although no call has failed. */
export interface RaftWarning {
  /**
   * - `DISCOVERY_STALLED`: discovery cannot find the expected peers, or `follow` cannot apply a membership change.
   * - `EMPTY_STORE`: a durable store was empty at startup.
   * - `EVENT_LOOP_DELAY`: event loop delay threatens or has ended a lease. The message suggests a longer election timeout.
   * - `JOB_NOT_RUNNING`: this node is the leader, but a `whileLeader` job has failed or still hangs from an earlier term.
   * - `LARGE_REGISTRY`: the registry is approaching its size limit or the available memory.
   * - `LEARNING`: this node joined a cluster that holds data with an empty store, so it cannot vote until it is readmitted.
   * - `MEMBERS_IGNORED`: the `members` option differs from the registry's stored member list, which takes precedence.
   * - `NACOS_LACKS`: this node cannot fetch some of the leader's data, and will not become the leader without it.
   * - `NACOS_RULES`: the cluster has only the guarantees of Nacos.
   * - `NO_AUTHENTICATION`: the transport listens beyond loopback without a secret or client certificates.
   * - `NO_LEADER`: there has been no leader for several election timeouts. The message says why and what to do.
   * - `NO_MEMBERS`: there is a transport but no member list, so this node is a cluster of its own.
   * - `OUTDATED_DEPENDENCY`: the installed version of `ws` lacks memory limits that `WebSocketTransport` relies on.
   * - `RECORD_ROLLED_BACK`: the shared record of a `Replica` was deleted, or went back to an earlier term.
   * - `RECORD_UNAVAILABLE`: a `Replica` cannot read or write its shared record. The message includes the database's error.
   * - `SCHEDULE_CLOCK_SKEW`: a schedule is waiting because its stored time is ahead of this node's clock.
   * - `SCHEDULE_INTERRUPTED`: a scheduled run was cut short by a shutdown or failover, and will be retried.
   * - `SCHEDULE_SKIPPED`: a schedule missed more runs than `catchUp` allows.
   * - `SLOW_JOB`: leadership was transferred while a job was still running.
   * - `STRANGER`: a node that is not in the member list is sending requests.
   * - `UNKNOWN_OPTION`: a member field or an environment variable is ignored, probably because it is misspelled.
   * - `VOLATILE_REGISTRY`: a multi-node registry has no durable store, so overlapping restarts can lose the quorum and the data.
   */
  readonly code:
    | 'DISCOVERY_STALLED'
    | 'EMPTY_STORE'
    | 'EVENT_LOOP_DELAY'
    | 'JOB_NOT_RUNNING'
    | 'LARGE_REGISTRY'
    | 'LEARNING'
    | 'MEMBERS_IGNORED'
    | 'NACOS_LACKS'
    | 'NACOS_RULES'
    | 'NO_AUTHENTICATION'
    | 'NO_LEADER'
    | 'NO_MEMBERS'
    | 'OUTDATED_DEPENDENCY'
    | 'RECORD_ROLLED_BACK'
    | 'RECORD_UNAVAILABLE'
    | 'SCHEDULE_CLOCK_SKEW'
    | 'SCHEDULE_INTERRUPTED'
    | 'SCHEDULE_SKIPPED'
    | 'SLOW_JOB'
    | 'STRANGER'
    | 'UNKNOWN_OPTION'
    | 'VOLATILE_REGISTRY';
  readonly message: string;
}

export const NACOS_RULES: string =
  'two leaders are possible for minutes, as in the original: when no original peer is left, stop all members, and start them ' +
  "without `rules: 'nacos'`";

export function emptyStoreText(ip: string, needsOperator: boolean): string {
  const isLost = needsOperator
    ? 'the others send it all data again, but it votes only after you call removePeer, addPeer and promote for it'
    : 'it recovers by itself, as long as most of the others kept theirs';
  return `the store of ${ip} is empty. If the cluster is new, start all members, or give them \`bootstrap: true\`. If the store was lost, ${isLost}`;
}

export function largeRegistryText(size: number, max: number): string {
  const limit = max < Number.MAX_SAFE_INTEGER ? `of at most ${max}` : 'and no limit';
  return `the registry holds ${size} characters, ${limit}, in the memory of each member: remove what is not needed, or set registry.maxDataSize to what all members have room for`;
}

export function noMembersText(ip: string): string {
  return `there is no list of members, so ${ip} leads alone, and so does each other peer without one: set the option members to all of them, or to ['${ip}'] if this one is meant to be alone`;
}

export function learningText(ip: string, readmit: boolean): string {
  const remedy = readmit
    ? 'If it is a voting member and a quorum remains, the leader restores its vote once it has caught up'
    : 'Readmission is turned off: call removePeer, addPeer and promote to restore its vote';
  return `${ip} cannot vote, because its store was empty or replaced in a cluster that holds data. ${remedy}`;
}
