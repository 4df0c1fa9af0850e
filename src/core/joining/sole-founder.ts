import { isSameNodeId } from '../node-id.ts';
import type { Datums } from '../registry/datums.ts';
import { boundStore, decodeMembers, type StoredMember, UNKNOWN_FOUNDING } from '../registry/members.ts';
import type { Founder } from '../registry/messages.ts';

/**
 * A term at or above this value marks a recovered store. `recover` sets the term to the Unix time in
 * milliseconds, and elections alone never get this high.
 */
const RECOVERED_TERM: number = 2 ** 40;

/**
 * Picks the random id of a cluster that a sole voter creates in `term`. A store that went through `recover`
 * gets no id, so that its node never steps down in favor of another cluster.
 */
export function drawFounderId(term: number, random: () => number): number {
  return term < RECOVERED_TERM ? 1 + Math.floor(random() * 2 ** 48) : UNKNOWN_FOUNDING;
}

/**
 * Distinguishes two clusters that were both founded by the same single node (section 4, sole founder). A node
 * whose member list contains only itself has no peer to ask whether it has lost its store. After losing its
 * store, such a node therefore founds a second cluster with a new founder id.
 */
export class SoleFounder {
  /**
   * Set on an observer whose cluster has only one voter, if that voter has lost its store and founded a
   * second cluster, as shown by the voter's latest heartbeat. The value is the voter's node id. The observer
   * must not accept the second cluster's data.
   */
  secondFounder: string | undefined;
  readonly #datums: Datums;
  readonly #self: string;
  /**
   * The encoded member list that `#entry` was read from. `#entry` is cached because every heartbeat needs it.
   */
  #list: string | undefined;
  #entry: StoredMember | undefined;

  constructor(datums: Datums, self: string) {
    this.#datums = datums;
    this.#self = self;
  }

  /**
   * The voter that created the cluster alone, if any. This node includes it in the heartbeats that it sends.
   */
  get announced(): Founder | undefined {
    const entry = this.#read();
    return entry?.founder === undefined ? undefined : { ip: entry.ip, id: entry.founder };
  }

  /**
   * Returns the value of the `founder` field for a request that is forwarded to `leader`. Undefined if any
   * cluster may serve the request.
   */
  expectedOf(leader: string): Founder | undefined {
    if (this.#datums.members === null || leader === this.secondFounder) return undefined;
    return this.announced ?? { ip: leader, id: UNKNOWN_FOUNDING };
  }

  /**
   * The id of the original cluster's leader. It is set only if this node lost its store and created a second
   * cluster by mistake.
   */
  get supersededBy(): string | undefined {
    const entry = this.#read();
    return entry?.supersededBy !== undefined && isSameNodeId(entry.ip, this.#self)
      ? entry.supersededBy
      : undefined;
  }

  /**
   * Whether a heartbeat proves that this node founded the sender's cluster, lost its store, and then founded
   * a second cluster. The result is false if this node has been readmitted to a cluster. A readmitted node
   * cannot tell which cluster came first, because no cluster was founded with its current store.
   */
  mustYieldTo({ ip, id }: Founder): boolean {
    const entry = this.#read();
    if (entry === undefined || entry.supersededBy !== undefined) return false;
    if (boundStore(entry) !== undefined || entry.readmit !== undefined) return false;
    const isOwn = isSameNodeId(entry.ip, this.#self) && isSameNodeId(ip, this.#self);
    return isOwn && entry.founder !== UNKNOWN_FOUNDING && entry.founder !== id;
  }

  /**
   * Whether a heartbeat comes from a second cluster. That cluster's log reuses this cluster's revisions, and
   * would corrupt the data.
   *
   * A founder id is written only to a cluster's first member list, so later lists can lose the id but never
   * gain it. An uncommitted removal of the founder may still be undone, so this checks every list that could
   * apply.
   */
  isSecondCluster({ id }: Founder): boolean {
    if (id === UNKNOWN_FOUNDING || id === this.#read()?.founder) return false;
    const lists = this.#datums.memberLists;
    return lists.length > 0 && !lists.flatMap(decodeMembers).some(({ founder }) => founder === id);
  }

  /**
   * Whether a forwarded call was meant for the cluster that this node founded before it lost its store.
   * Comparing terms is not enough, because both clusters can be in the same term.
   */
  isOriginalCluster({ id }: Founder): boolean {
    const own = this.#read()?.founder ?? UNKNOWN_FOUNDING;
    return own !== UNKNOWN_FOUNDING && own !== id;
  }

  /**
   * Called when this node has lost its store, created a second cluster by mistake, and then heard from
   * `leader`, which leads the original cluster. Records in the log that this node has stepped down, so that
   * it does not lead again after a restart.
   */
  yieldTo(leader: string, term: number): void {
    const marked = (member: StoredMember): StoredMember =>
      member.founder === undefined ? member : { ...member, supersededBy: leader };
    this.#datums.appendMembers(this.#datums.memberList.map(marked), term);
  }

  /** Returns the member that created the cluster alone, if the latest member list has such a member. */
  #read(): StoredMember | undefined {
    const list = this.#datums.members?.value;
    if (list === this.#list) return this.#entry;
    this.#list = list;
    this.#entry = this.#datums.memberList.find(({ founder }) => founder !== undefined);
    return this.#entry;
  }
}
