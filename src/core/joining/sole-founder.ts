import { isSameNodeId } from '../node-id.js';
import type { Datums } from '../registry/datums.js';
import { decodeMembers, type StoredMember, UNKNOWN_FOUNDING } from '../registry/members.js';
import type { Founder } from '../registry/messages.js';

/** `recover` sets the term to the Unix time in milliseconds, which is above this. Elections alone never reach it. */
const RECOVERED_TERM: number = 2 ** 40;

/** The founder id for a cluster that a sole voter begins in `term`. A recovered store gets none, so that it never yields. */
export function drawFounderId(term: number, random: () => number): number {
  return term < RECOVERED_TERM ? 1 + Math.floor(random() * 2 ** 48) : UNKNOWN_FOUNDING;
}

/**
 * Tells apart two clusters that one node founded alone (section 4, sole founder). A node that lists only itself cannot ask
 * anyone whether it has lost its store, so it founds a second cluster with a new founder id.
 */
export class SoleFounder {
  /** This observer's only voter, if its latest heartbeat came from a second cluster. Its data must not be mixed in. */
  secondFounder: string | undefined;
  readonly #datums: Datums;
  readonly #self: string;
  /** The member list that the fields below were read from. They are needed for every heartbeat. */
  #list: string | undefined;
  #entry: StoredMember | undefined;

  constructor(datums: Datums, self: string) {
    this.#datums = datums;
    this.#self = self;
  }

  /** What this node's heartbeats say about the cluster's founder. */
  get announced(): Founder | undefined {
    const entry = this.#read();
    return entry?.founder === undefined ? undefined : { ip: entry.ip, id: entry.founder };
  }

  /** What a call that is forwarded to `leader` says about the founder. Undefined if any cluster may serve it. */
  expectedOf(leader: string): Founder | undefined {
    if (this.#datums.members === null || leader === this.secondFounder) return undefined;
    return this.announced ?? { ip: leader, id: UNKNOWN_FOUNDING };
  }

  /** The leader that this node yielded to, if any. */
  get supersededBy(): string | undefined {
    const entry = this.#read();
    return entry?.supersededBy !== undefined && isSameNodeId(entry.ip, this.#self)
      ? entry.supersededBy
      : undefined;
  }

  /**
   * Whether a heartbeat proves that this node founded the sender's cluster, lost its store, and then founded its own. A store that
   * was readmitted has founded nothing, so it cannot tell which cluster came first.
   */
  mustYieldTo({ ip, id }: Founder): boolean {
    const entry = this.#read();
    if (entry === undefined || entry.supersededBy !== undefined) return false;
    if (entry.learner !== undefined || entry.readmit !== undefined) return false;
    const isOwn = isSameNodeId(entry.ip, this.#self) && isSameNodeId(ip, this.#self);
    return isOwn && entry.founder !== UNKNOWN_FOUNDING && entry.founder !== id;
  }

  /**
   * Whether a heartbeat comes from a second cluster. Its log reuses this cluster's revisions, and would corrupt the data.
   *
   * An id enters only a cluster's first member list, so a later list can lack it but never gain it. The founder's removal may
   * still be undone while it is uncommitted, so every list that could apply counts.
   */
  isSecondCluster({ id }: Founder): boolean {
    if (id === UNKNOWN_FOUNDING || id === this.#read()?.founder) return false;
    const lists = this.#datums.memberLists;
    return lists.length > 0 && !lists.flatMap(decodeMembers).some(({ founder }) => founder === id);
  }

  /** Whether a forwarded call was meant for a cluster that this node's predecessor founded. Their terms can be equal. */
  isOriginalCluster({ id }: Founder): boolean {
    const own = this.#read()?.founder ?? UNKNOWN_FOUNDING;
    return own !== UNKNOWN_FOUNDING && own !== id;
  }

  /** Records in the log that this node has yielded, so that it does not lead again after a restart. */
  yieldTo(leader: string, term: number): void {
    const marked = (member: StoredMember): StoredMember =>
      member.founder === undefined ? member : { ...member, supersededBy: leader };
    this.#datums.appendMembers(this.#datums.memberList.map(marked), term);
  }

  /** Returns the founder's entry in the latest member list. */
  #read(): StoredMember | undefined {
    const list = this.#datums.members?.value;
    if (list === this.#list) return this.#entry;
    this.#list = list;
    this.#entry = this.#datums.memberList.find(({ founder }) => founder !== undefined);
    return this.#entry;
  }
}
