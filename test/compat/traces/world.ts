import type { PeerSnapshot } from 'raftbeat';
import type { RecordedState, Scenario, Step } from './format.js';
import { clean, stateBefore, type What, whatOf } from './outcome.js';

export type WorldPeer = { -readonly [Name in keyof PeerSnapshot]: PeerSnapshot[Name] };

export interface Pending {
  readonly target: string;
  readonly what: What;
  /** The term of the request if it is a heartbeat, and otherwise 0. */
  readonly term: number;
  /** For a request for a peer's state, the target's peer object at the time of the request. */
  readonly captured: WorldPeer | null;
  /** The peer objects captured when a heartbeat triggered this fetch. */
  readonly beat: BeatParties | null;
  /** Whether `target` has been removed from the cluster since the request was sent. */
  isForgotten: boolean;
}

/** The sender and receiver of a heartbeat. These objects may since have been replaced. */
export interface BeatParties {
  readonly remote: WorldPeer;
  readonly local: WorldPeer;
}

/** A recorded Nacos state, including object identity where the recording reveals it. */
export interface World {
  readonly local: string;
  readonly standalone: boolean;
  readonly version: string;
  peers: Map<string, WorldPeer>;
  leader: WorldPeer | null;
  /** The datums by key, with abbreviated values (see `Marked`). */
  datums: Map<string, { timestamp: number; value: string | null }>;
  sendBeatOnly: boolean;
  /** The term that was found in the store. */
  localTerm: number;
  /** The member list of the previous membership event. Only Nacos 1.3.2 uses it. */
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
 * Records the pending requests of `step`. `asked` holds the peer objects that requests for a peer's state
 * captured. `beat` holds the peer objects that datum fetches captured.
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

/** Whether a request for the state of the former leader `ip` is pending. */
export function isBeingAsked(world: World, ip: string): boolean {
  return [...world.pending.values()].some(
    ({ target, what, isForgotten }) => what === 'peer' && target === ip && !isForgotten,
  );
}

/** Whether the peer object of a request's target is still the same object as when the request was sent. */
export function isNewest(world: World, { target, captured, isForgotten }: Pending): boolean {
  return !isForgotten && captured !== null && world.peers.get(target) === captured;
}
