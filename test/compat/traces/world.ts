import type { PeerSnapshot } from 'raftbeat';
import type { RecordedState, Scenario, Step } from './format.ts';
import { clean, stateBefore, type What, whatOf } from './outcome.ts';

export type WorldPeer = { -readonly [Name in keyof PeerSnapshot]: PeerSnapshot[Name] };

export interface Pending {
  readonly target: string;
  readonly what: What;
  /** The term of the request if it is a heartbeat, and otherwise 0. */
  readonly term: number;
  /**
   * If the request asks for a peer's state, this is the object that represented that peer when the request
   * was sent.
   */
  readonly captured: WorldPeer | null;
  /**
   * If the request is a datum fetch, these are the sender and receiver of the heartbeat that triggered the
   * fetch.
   */
  readonly beat: BeatParties | null;
  /** Whether `target` has been removed from the cluster since the request was sent. */
  isForgotten: boolean;
}

/**
 * The peer objects that represented the sender and the receiver of a heartbeat when it arrived. `World.peers`
 * may since have replaced them with new objects.
 */
export interface BeatParties {
  readonly remote: WorldPeer;
  readonly local: WorldPeer;
}

/**
 * A recorded Nacos state. Where the recording shows that two references pointed to the same Java object, such
 * as `leader` and its entry in `peers`, they point to the same object here too.
 */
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

/** Returns the state of the Nacos peer before the scenario's first step. */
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

/** Builds new peer and datum objects from a recorded state. */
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
 * Records the pending requests of `step`, along with the peer objects that their reply callbacks refer to.
 * For requests that ask for a peer's state, those objects come from `asked`. For datum fetches, they come
 * from `beat`.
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

/** Whether the request's target is still represented by the same peer object as when the request was sent. */
export function isNewest(world: World, { target, captured, isForgotten }: Pending): boolean {
  return !isForgotten && captured !== null && world.peers.get(target) === captured;
}
