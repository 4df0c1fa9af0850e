import { RaftCore } from '../../../../src/core/core.ts';
import { RaftError } from '../../../../src/core/errors.ts';
import { Lease } from '../../../../src/core/lease.ts';
import type { PeerSnapshot, PeerState } from '../../../../src/core/peer.ts';
import { RaftPeerSet } from '../../../../src/core/peer-set.ts';
import { CatchUp } from '../../../../src/core/registry/catch-up.ts';
import type { Batch, StoredDatum } from '../../../../src/core/registry/datum.ts';
import type { DatumsState } from '../../../../src/core/registry/datums.ts';
import { Datums, sizeOf } from '../../../../src/core/registry/datums.ts';
import type { RegistryLimits } from '../../../../src/core/registry/limits.ts';
import { Registry } from '../../../../src/core/registry/registry.ts';
import { Snapshot } from '../../../../src/core/registry/snapshot.ts';
import type { RegistryProgress } from '../../../../src/core/registry/state.ts';
import { resolveTiming } from '../../../../src/core/timing.ts';
import type { RegistryBounds } from './bounds.ts';
import type { ModelBase, ModelCatchUp, ModelLeadership, ModelSnapshot, RegistryNode } from './node.ts';

/** The time of every input. Time never advances in this model. */
export const NOW = 1_000_000;
/** The pre-vote round that a rebuilt core opens. */
export const ROUND = 1;

/** Every registry field must be modeled in `RegistryNode` or listed here as deliberately omitted. */
export const FIELDS: {
  readonly registry: readonly (keyof RegistryProgress)[];
  readonly datums: readonly (keyof DatumsState)[];
} = {
  registry: [
    ...(['ownSince', 'savedSeq', 'progress', 'waiting', 'pinned', 'catchUp', 'reusable'] as const),
    // The model needs no timers for these. It releases the snapshot that a leader keeps for lagging followers
    // in a separate step, and it answers reads without waiting for a lease.
    ...(['pinnedAskedAt', 'reads'] as const),
    // This is only used with `sendBeatOnly`.
    'announcedCommitSeq',
  ],
  datums: [
    ...(['datums', 'base', 'stampFloor', 'batches', 'since', 'pinned'] as const),
    // These are computed from the other fields.
    ...(['historySize', 'tailSize', 'tailOps', 'tailFloor'] as const),
    // This is always empty between inputs, because every input completes its saves.
    'changes',
  ],
};

const NONE = -1;
const TIMING = { heartbeatMs: 1, requestTimeoutMs: 1, staggerMs: 0, randomMs: 0, leaderTimeoutMs: 1_000 };

const REGISTRIES = new WeakMap<RaftCore, Registry>();

/** Returns the registry of a core that `RegistryNodes` created. */
export const registryOf = (core: RaftCore): Registry => REGISTRIES.get(core) as Registry;

/** Converts between the abstract state of a node (`RegistryNode`) and a real core. */
export class RegistryNodes {
  readonly names: readonly string[];
  readonly #limits: Partial<RegistryLimits>;

  constructor({ voters, history, messageSize }: RegistryBounds) {
    this.names = Array.from({ length: voters }, (_, at) => String.fromCharCode(97 + at));
    this.#limits = { maxHistorySize: history, maxMessageSize: messageSize };
  }

  /** Returns the state of a node that starts with `stored` in its store. */
  started(owner: number, term: number, voteFor: number, stored: RegistryNode['stored']): RegistryNode {
    const core = this.#newCore(owner, term, voteFor, stored.base, stored.tail);
    core.tick(NOW);
    return this.node(core, owner, stored);
  }

  /**
   * Builds a real core from `node`, with its timers due. The core is free to vote, as if it had not received
   * a heartbeat recently.
   */
  core(node: RegistryNode): RaftCore {
    const { owner, term, voteFor, base, since, batches } = node;
    const tail = batches.slice(base.revision.seq - since.seq);
    const core = this.#newCore(owner, term, voteFor, base, tail);
    const { peers, state } = core;
    const registry = registryOf(core);
    const { self } = peers;
    core.tick(NOW);
    self.state = node.state as PeerState;
    state.promise.until = Number.NEGATIVE_INFINITY;
    state.electionDue = state.heartbeatDue = NOW;
    state.roundNumber = ROUND - 1;
    peers.state.votes = new Set(node.votes.map((at) => this.#name(at)));
    this.#loadHistory(registry.datums.state, node);
    if (node.leads !== null) {
      peers.state.leader = self;
      state.lease = new Lease(core.timing);
      state.lease.begin(NOW, peers.others, peers.otherVoters, peers.majorityCount() - 1);
      this.#loadLeadership(registry, node.leads);
    }
    registry.state.reusable = mapOf(node.reusable);
    if (node.catchUp !== null) registry.state.catchUp = this.#newCatchUp(registry.datums, node.catchUp);
    return core;
  }

  /**
   * Returns the abstract state of `core`, whose saves must be complete.
   * @throws Error if the model cannot represent that state
   */
  node(core: RaftCore, owner: number, stored: RegistryNode['stored']): RegistryNode {
    const { peers, state } = core;
    const { self } = peers;
    const { datums, state: kept } = registryOf(core);
    if (state.saving !== state.durable || state.learnerId !== undefined)
      throw new Error('the registry model supports neither pending saves nor learners');
    checkDerived(datums);
    return {
      owner,
      state: self.state,
      term: self.term,
      voteFor: this.#at(self.voteFor),
      votes: self.state === 'CANDIDATE' ? this.#ats(peers.state.votes ?? []) : [],
      stored,
      base: modelBase(datums),
      since: datums.since,
      batches: [...datums.state.batches],
      leads: self.state === 'LEADER' ? this.#leadershipOf(kept) : null,
      catchUp: kept.catchUp === null ? null : this.#catchUpOf(kept.catchUp),
      reusable: sorted(kept.reusable.values()),
    };
  }

  /** Returns a node's state in the form that messages carry. */
  snapshot(at: number, state: PeerState, term: number, voteFor: number): PeerSnapshot {
    const vote = voteFor === NONE ? null : this.#name(voteFor);
    return { ip: this.#name(at), state, term, voteFor: vote, leaderDueMs: 0, heartbeatDueMs: 0 };
  }

  #newCore(owner: number, term: number, vote: number, base: ModelBase, tail: readonly Batch[]): RaftCore {
    const peers = new RaftPeerSet({ local: this.#name(owner), members: this.names });
    const data = { base: { ...base, datums: mapOf(base.datums) }, tail };
    const voteFor = vote === NONE ? null : this.#name(vote);
    const registry = new Registry(
      { peers, timing: resolveTiming(TIMING) },
      { stored: data, limits: this.#limits },
    );
    const core = new RaftCore({
      peers,
      random: () => 0,
      timing: TIMING,
      stored: { term, voteFor, promisedMs: TIMING.leaderTimeoutMs },
      registry: () => registry,
    });
    REGISTRIES.set(core, registry);
    return core;
  }

  #loadHistory(state: DatumsState, { base, since, batches }: RegistryNode): void {
    state.since = since;
    state.batches = [...batches];
    state.historySize = sizeOfAll(batches.slice(0, base.revision.seq - since.seq));
  }

  #loadLeadership({ state, datums }: Registry, leads: ModelLeadership): void {
    state.ownSince = leads.ownSince;
    state.savedSeq = leads.savedSeq;
    for (const [at, known] of leads.progress.entries())
      if (known !== null)
        state.progress.set(this.#name(at), {
          ...known,
          busyUntil: Number.NEGATIVE_INFINITY,
          isExcluded: false,
        });
    for (const { seq, id, result: kept, isBatched } of leads.waiting) {
      const result = typeof kept === 'string' ? new RaftError(kept as 'CONFLICT', kept) : kept;
      state.waiting.set(seq, [...(state.waiting.get(seq) ?? []), { id, result, isBatched }]);
    }
    if (leads.pinned === null) return;
    state.pinnedAskedAt = NOW;
    state.pinned = datums.state.pinned = newSnapshot(datums, leads.pinned);
  }

  #newCatchUp(datums: Datums, kept: ModelCatchUp): CatchUp {
    const catchUp = new CatchUp(kept.term, this.#name(kept.leader), datums, mapOf(kept.fetched));
    catchUp.at = kept.at;
    catchUp.stampFloor = kept.stampFloor;
    catchUp.total = kept.total === NONE ? Number.POSITIVE_INFINITY : kept.total;
    catchUp.listed = kept.listed;
    catchUp.isListing = kept.isListing;
    for (const datum of kept.staged) catchUp.staged.set(datum.key, datum);
    catchUp.missing.push(...kept.missing);
    for (const keys of kept.open) catchUp.open.add(keys);
    return catchUp;
  }

  #leadershipOf({
    ownSince,
    savedSeq,
    progress: known,
    waiting: all,
    pinned,
  }: RegistryProgress): ModelLeadership {
    const progress = this.names.map((ip) => {
      const of = known.get(ip);
      return of === undefined ? null : { match: of.match, from: of.from };
    });
    const waiting = [...all].flatMap(([seq, list]) =>
      list.map(({ id, result, isBatched }) => {
        return { seq, id, result: 'code' in result ? result.code : result, isBatched };
      }),
    );
    return { ownSince, savedSeq, progress, waiting, pinned: pinned === null ? null : modelSnapshot(pinned) };
  }

  #catchUpOf(catchUp: CatchUp): ModelCatchUp {
    const { term, leader, fetched, at, stampFloor, total, listed, isListing, staged, missing, open } =
      catchUp;
    return {
      term,
      leader: this.#at(leader),
      fetched: sorted(fetched.values()),
      at,
      stampFloor,
      total: total === Number.POSITIVE_INFINITY ? NONE : total,
      listed,
      isListing,
      staged: sorted(staged.values()),
      missing: [...missing],
      open: [...open],
    };
  }

  #name(at: number): string {
    return this.names[at] as string;
  }

  #at(ip: string | null): number {
    return ip === null ? NONE : this.names.indexOf(ip);
  }

  #ats(ips: Iterable<string>): readonly number[] {
    return [...ips].map((ip) => this.#at(ip)).sort();
  }
}

function modelBase(datums: Datums): ModelBase {
  const { revision, stampFloor, datums: map } = datums.view();
  return { revision, stampFloor, datums: sorted(map.values()) };
}

/**
 * Checks that the cached values in `datums` equal freshly computed values, because a `RegistryNode` does not
 * store them.
 */
function checkDerived(datums: Datums): void {
  const { batches, base, since, tailSize, tailFloor, historySize, tailOps } = datums.state;
  const history = base.seq - since.seq;
  const { state: anew } = new Datums({ base: datums.view(), tail: batches.slice(history) }, 0);
  const isSame =
    tailSize === anew.tailSize &&
    tailFloor === anew.tailFloor &&
    historySize === sizeOfAll(batches.slice(0, history)) &&
    JSON.stringify([...tailOps].sort()) === JSON.stringify([...anew.tailOps].sort());
  if (!isSame) throw new Error('cached values disagree with the log');
}

function sizeOfAll(batches: readonly Batch[]): number {
  return batches.reduce((size, batch) => size + sizeOf(batch), 0);
}

function newSnapshot(datums: Datums, kept: ModelSnapshot): Snapshot {
  const snapshot = new Snapshot(kept.revision, kept.stampFloor, datums.all());
  snapshot.total = kept.total;
  for (const [key, datum] of kept.former) snapshot.former.set(key, datum);
  snapshot.listed.push(...kept.listed);
  for (const { key } of kept.listed) snapshot.seen.add(key);
  return snapshot;
}

function modelSnapshot({ revision, stampFloor, total, former, listed }: Snapshot): ModelSnapshot {
  return { revision, stampFloor, total, former: [...former], listed: [...listed] };
}

function sorted(datums: Iterable<StoredDatum>): readonly StoredDatum[] {
  return [...datums].sort((a, b) => (a.key < b.key ? -1 : 1));
}

function mapOf(datums: readonly StoredDatum[]): Map<string, StoredDatum> {
  return new Map(datums.map((datum) => [datum.key, datum]));
}
