import type { PeerSnapshot } from 'raftbeat';
import type { RecordedRequest, RecordedState, Scenario, Step } from './format.ts';
import { byKey, type Marked, marked } from './marks.ts';

/** A wildcard for error messages that come from a runtime or parser. */
export const ANY_TEXT = '*';

/** The returned value, or the text of the error that was thrown. */
export type Result =
  { readonly value: PeerSnapshot | boolean | null | readonly (Marked | null)[] } | { readonly error: string };

/** A request normalized for comparison. */
export interface Sent {
  readonly to: string;
  readonly what: What;
  /** The peer in the request: a candidate, a leader, or the source of a change. */
  readonly peer: PeerSnapshot | null;
  /** The datums or datum keys that the request carries, if any. */
  readonly about: unknown;
}

/** The kinds of requests. `publish` and `remove` are forwarded to the leader. */
export type What = 'vote' | 'beat' | 'peer' | 'datums' | 'commit' | 'delete' | 'publish' | 'remove';

/** The outcome of a step: everything that is compared. */
export interface Outcome {
  readonly result: Result;
  readonly leader: PeerSnapshot | null;
  readonly peers: readonly PeerSnapshot[];
  /** The emitted events in order, each in the form `MakeLeaderEvent ip term`. */
  readonly events: readonly string[];
  /** The sent requests. They are sorted by target, because Nacos sends in hash order. */
  readonly sent: readonly Sent[];
  readonly datums: readonly Marked[];
  /** The changes to stored datums, each in the form `write key timestamp` or `delete key`. */
  readonly stored: readonly string[];
  /** The calls to datum listeners, each in the form `CHANGE key` or `DELETE key`. */
  readonly notified: readonly string[];
  /** Every save of the term and vote, in order, each in the form `term voteFor`. */
  readonly saved: readonly string[];
  /**
   * How many recorded random numbers were not used. Negative if the step drew more numbers than were
   * recorded; the extra draws return 0.
   */
  readonly drawsLeft: number;
}

/** Returns the recorded outcome of `step`. */
export function recordedOutcome(step: Step): Outcome {
  return {
    result: recordedResult(step),
    leader: step.after.leader === null ? null : clean(step.after.leader),
    peers: peersOf(step.after),
    events: (step.events ?? []).map(({ type, ip, term }) => eventText(type, ip, term)),
    sent: sorted((step.outgoing ?? []).map(recordedSent)),
    datums: datumsOf(step.after),
    stored: inOrder(step, storedOf(step)),
    notified: inOrder(
      step,
      (step.notified ?? []).map(([key, action]) => `${action} ${key}`),
    ),
    saved: [],
    drawsLeft: 0,
  };
}

/** Returns the state in which `steps[at]` of a scenario begins. */
export function stateBefore(scenario: Scenario, at: number): RecordedState {
  return scenario.steps[at - 1]?.after ?? scenario.initial;
}

/** Returns an outcome as text, for comparison. */
export function show(outcome: Outcome): string {
  return JSON.stringify(outcome);
}

export function same(actual: Outcome, expected: Outcome): boolean {
  const anyText =
    'error' in actual.result && 'error' in expected.result && expected.result.error === ANY_TEXT;
  return show(anyText ? { ...actual, result: expected.result } : actual) === show(expected);
}

/**
 * Compares two outcomes. Saves of the term and vote are ignored, because Nacos persists nothing during an
 * election.
 */
export function looksSame(actual: Outcome, expected: Outcome): boolean {
  return same({ ...actual, saved: [] }, { ...expected, saved: [] });
}

/** Normalizes an event for comparison. */
export function eventText(type: string, ip: string, term: number): string {
  return `${type} ${ip} ${term}`;
}

/** Formats a saved term and vote for comparison. */
export function saveText({ term, voteFor }: { term: number; voteFor: string | null }): string {
  return `${term} ${voteFor}`;
}

/** Returns only the peer fields that take part in comparisons, in a fixed order. */
export function clean(peer: Omit<PeerSnapshot, 'voteFor'> & { voteFor?: string | null }): PeerSnapshot {
  const { ip, state, term, voteFor = null, leaderDueMs, heartbeatDueMs } = peer;
  return { ip, state, term, voteFor, leaderDueMs, heartbeatDueMs };
}

/** Returns the peers of a state, sorted by ip. */
export function peersOf(state: RecordedState): readonly PeerSnapshot[] {
  return byIp(Object.entries(state.peers).map(([ip, fields]) => clean({ ...fields, ip })));
}

export function byIp(peers: readonly PeerSnapshot[]): readonly PeerSnapshot[] {
  return peers.toSorted((a, b) => (a.ip < b.ip ? -1 : 1));
}

export function sorted(sent: readonly Sent[]): readonly Sent[] {
  return sent.toSorted((a, b) => (a.to < b.to ? -1 : a.to > b.to ? 1 : 0));
}

/** Sorts `texts` if the step handles a heartbeat, because Nacos then deletes datums in hash order. */
export function inOrder(step: Step, texts: readonly string[]): readonly string[] {
  return step.op === 'receivedBeat' ? texts.toSorted() : texts;
}

/** Returns the kind of a recorded request. */
export function whatOf({ method, path }: RecordedRequest): What {
  const last = path.slice(path.indexOf('/raft/') + '/raft/'.length);
  const what = WHATS[`${method} ${last}`];
  if (what === undefined) throw new Error(`unknown request ${method} ${path}`);
  return what;
}

const WHATS: Readonly<Record<string, What>> = {
  'POST vote': 'vote',
  'POST beat': 'beat',
  'GET peer': 'peer',
  'GET datum': 'datums',
  'POST datum/commit': 'commit',
  'DELETE datum/commit': 'delete',
  'POST datum': 'publish',
  'DELETE datum': 'remove',
};

function recordedSent(request: RecordedRequest): Sent {
  const { target: to, query, body } = request;
  const what = whatOf(request);
  const peer = query?.vote ?? body?.beat?.peer ?? body?.source;
  return { to, what, peer: peer === undefined ? null : clean(peer), about: aboutOf(what, query, body) };
}

function aboutOf(what: What, query: RecordedRequest['query'], body: RecordedRequest['body']): unknown {
  switch (what) {
    case 'beat':
      return byKey(body?.beat?.datums ?? []);
    case 'datums':
      return query?.keys;
    case 'commit':
    case 'delete':
      return body?.datum === undefined ? null : marked(body.datum);
    case 'publish':
      return { key: body?.key, value: body?.value };
    case 'remove':
      return decodeURIComponent(query?.key ?? '');
    default:
      return null;
  }
}

/**
 * Returns a step's recorded datum writes and deletions. Term updates are left out, because raftbeat saves the
 * term with the vote (deviation D4).
 */
function storedOf({ store = [] }: Step): readonly string[] {
  return store.flatMap(({ op, key, timestamp }) => {
    if (op === 'updateTerm') return [];
    return [op === 'write' ? `write ${key} ${timestamp}` : `delete ${key}`];
  });
}

/** Strips the part of an error message that depends on hash order. */
export function errorText(text: string): string {
  return text.startsWith('unable to find local peer') ? text.replace(/, all peers: .*$/, '') : text;
}

function datumsOf({ datums = {} }: RecordedState): readonly Marked[] {
  return byKey(Object.entries(datums).map(([key, datum]) => marked({ key, ...datum })));
}

/**
 * Returns a step's recorded result. Nacos's reply callbacks return 0 or 1. That value is dropped, because
 * raftbeat has no equivalent.
 */
function recordedResult({ op, outcome }: Step): Result {
  if ('type' in outcome) {
    const isRuntimes = /NullPointer|Deserialization|JSONException|java\.|URLDecoder|scripted/.test(
      `${outcome.type} ${outcome.error}`,
    );
    return { error: isRuntimes ? ANY_TEXT : errorText(String(outcome.error)) };
  }
  const { value } = outcome;
  if (op === 'peerReply' || value === null || value === undefined) return { value: null };
  if (Array.isArray(value)) return { value: value.map((datum) => (datum === null ? null : marked(datum))) };
  if (typeof value === 'boolean') return { value };
  return 'status' in (value as object)
    ? { error: (value as { body: string }).body }
    : { value: clean(value as PeerSnapshot) };
}
