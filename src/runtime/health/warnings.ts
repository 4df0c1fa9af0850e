/** Something that an operator should know, though nothing has failed yet. */
export interface RaftWarning {
  /**
   * `EMPTY_STORE`: a durable store was found empty. `LEARNING`: the same in a cluster that holds data, so this peer does not vote.
   * `NACOS_RULES`: the cluster has only the original's guarantees. `SLOW_JOB`: leadership was handed over while a job still ran.
   * `NO_LEADER`: nobody has led for a while; the message says why and what to do. `NACOS_LACKS`: this peer cannot get some data of its
   * leader, and does not lead without it. `NO_MEMBERS`: there is a transport, but no list of members, so this peer leads alone.
   * `STRANGER`: a peer sends messages that is not listed here. `LARGE_REGISTRY`: the data grows towards its limit, or that of the memory.
   */
  readonly code:
    | 'EMPTY_STORE'
    | 'LARGE_REGISTRY'
    | 'LEARNING'
    | 'NACOS_LACKS'
    | 'NACOS_RULES'
    | 'NO_LEADER'
    | 'NO_MEMBERS'
    | 'SLOW_JOB'
    | 'STRANGER';
  readonly message: string;
}

export const NACOS_RULES: string =
  'two leaders are possible for minutes, as in the original: when no original peer is left, stop all members, and start them ' +
  "without `rules: 'nacos'`";

export function emptyStoreText(ip: string, hasData: boolean): string {
  const isLost = hasData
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

export function learningText(ip: string): string {
  return `${ip} came with an empty store to a cluster that holds data, so it gets the data but has no vote: call removePeer, addPeer and promote for it to change that`;
}
