import type { PeerSnapshot } from 'raftbeat';
import type { RecordedState, Scenario, Step } from './format.js';
import { clean, stateBefore, type What, whatOf } from './outcome.js';

/** A peer that can change. */
export type WorldPeer = { -readonly [Name in keyof PeerSnapshot]: PeerSnapshot[Name] };

/** A request that waits for its answer. */
export interface Pending {
  readonly target: string;
  readonly what: What;
  /** The term of the beat, or 0. */
  readonly term: number;
  /** The object that was the member's entry when it was asked for its view. */
  readonly captured: WorldPeer | null;
  /** The sender of the beat that made this peer ask for datums, and this peer, as the objects that existed then. */
  readonly beat: BeatParties | null;
  /** Whether `target` has left the members since. */
  isForgotten: boolean;
}

/** The two peers of a beat, as objects that may have been replaced since. */
export interface BeatParties {
  readonly remote: WorldPeer;
  readonly local: WorldPeer;
}

/** The state of the original: a recorded state, and which of its objects are identical, as far as the recording shows that. */
export interface World {
  readonly local: string;
  readonly standalone: boolean;
  readonly version: string;
  peers: Map<string, WorldPeer>;
  leader: WorldPeer | null;
  /** The datums by key, with marks instead of values. */
  datums: Map<string, { timestamp: number; value: string | null }>;
  sendBeatOnly: boolean;
  /** The term that was found in the store. */
  localTerm: number;
  /** The members of the last membership event of 1.3.2. */
  oldMembers: readonly string[];
  readonly pending: Map<number, Pending>;
}

/** Returns the world before the first step. */
export function firstWorld(scenario: Scenario): World {
  const { local, standalone, version, initialTerm, sendBeatOnly } = scenario;
  return {
    local,
    standalone,
    version,
    ...loadState(stateBefore(scenario, 0)),
    sendBeatOnly,
    localTerm: initialTerm,
    oldMembers: [],
    pending: new Map(),
  };
}

/** Converts a recorded state to new objects. */
export function loadState(state: RecordedState): Pick<World, 'peers' | 'leader' | 'datums'> {
  const peers = new Map<string, WorldPeer>();
  for (const [ip, fields] of Object.entries(state.peers)) peers.set(ip, clean({ ...fields, ip }));
  const datums = new Map(Object.entries(state.datums ?? {}).map(([key, datum]) => [key, { ...datum }]));
  const entry = state.leader === null ? undefined : peers.get(state.leader.ip);
  if (state.leader === null) return { peers, datums, leader: null };
  return {
    peers,
    datums,
    leader: state.leaderIsMapEntry === true && entry !== undefined ? entry : clean(state.leader),
  };
}

/**
 * Records the requests of `step` that still wait for an answer. `asked` are the entries that the closures of peer fetches hold, and `beat` are
 * the objects that those of datum fetches hold.
 */
export function filePending(
  world: World,
  step: Step,
  { asked, beat }: { readonly asked: ReadonlyMap<string, WorldPeer>; readonly beat: BeatParties | null },
): void {
  for (const request of step.outgoing ?? []) {
    const { id, target, body, sendThrows, inline } = request;
    if (id === undefined || sendThrows === true || inline !== undefined) continue;
    world.pending.set(id, {
      target,
      what: whatOf(request),
      term: body?.beat?.peer.term ?? 0,
      captured: asked.get(target) ?? null,
      beat,
      isForgotten: false,
    });
  }
}

/** Whether a former leader is being asked for its view. */
export function isBeingAsked(world: World, ip: string): boolean {
  return [...world.pending.values()].some(
    ({ target, what, isForgotten }) => what === 'peer' && target === ip && !isForgotten,
  );
}

/** Whether nothing was heard of the peer of `pending` since it was asked. */
export function isNewest(world: World, { target, captured, isForgotten }: Pending): boolean {
  return !isForgotten && captured !== null && world.peers.get(target) === captured;
}
