import type { Beat, RaftRequest } from '../core/messages.ts';
import type { PeerSnapshot } from '../core/peer.ts';
import { isBuiltIn } from '../runtime/built-in.ts';
import { checkUnknownOptions } from '../runtime/options/unknown-options.ts';
import type { Receive, Transport } from '../runtime/transport.ts';
import type { RaftReply, StateReply } from '../wire/replies.ts';
import { type ContractCase, check, show } from './contract.ts';
import { EXCHANGES, type Exchange } from './sample-messages.ts';

/** The time limit for steps that should complete immediately. */
const TIMEOUT_MS = 30_000;
/** The deadline of a request that is expected to be lost, in ms. */
const DEADLINE_MS = 100;
/** Nodes never send these requests, so a transport may reject them, drop them or answer them with an error. */
const OPERATOR_REQUESTS: ReadonlySet<string> = new Set(['resign', 'members', 'metrics', 'leader']);

/** A set of transports under test. */
export interface TransportNetwork {
  /** Transports that can reach each other after the contract has started them. */
  readonly transports: readonly Transport[];
  /** The address of each transport, in the same order. */
  readonly ips: readonly string[];
  /** Releases resources at the end of a case, after all transports have stopped. */
  dispose(): Promise<void>;
}

/** Creates the transports to test. */
export interface TransportHarness {
  /** Creates `count` transports on an isolated network, because cases may run concurrently. */
  create(count: number): Promise<TransportNetwork>;
}

/** Options for {@link transportContract}. */
export interface TransportContractOptions {
  /**
   * Also checks guarantees that the built-in transports give, but that a node does not need:
   *
   * - A request to a stopped peer rejects even if its signal is never aborted, and nothing is delivered twice.
   * - `request()` rejects before `start()`, after `stop()`, and if its signal is already aborted.
   * - `stop()` is idempotent and rejects pending requests. A second `start()` rejects.
   * - A `receive` that rejects fails only that request.
   *
   * With or without this option, broadcasts and disconnect detection are tested if the transport has them.
   *
   * @default false
   */
  readonly strict?: boolean;
}

/**
 * Returns test cases for the behavior that a node needs from a transport. They assume a network that loses no
 * messages.
 *
 * @example
 * ```ts
 * import { test } from 'node:test';
 * import { MemoryNetwork } from 'raftbeat';
 * import { transportContract } from 'raftbeat/testing';
 *
 * const cases = transportContract({
 *   async create(count) {
 *     const network = new MemoryNetwork(); // replace this with your own transport
 *     const ips = Array.from({ length: count }, (_, index) => `node-${index}`);
 *     return { ips, transports: ips.map(() => network.transport()), async dispose() {} };
 *   },
 * });
 * for (const { name, run } of cases) test(name, run);
 * ```
 */
export function transportContract(
  harness: TransportHarness,
  options: TransportContractOptions = {},
): readonly ContractCase[] {
  checkUnknownOptions('transportContract', options, ['strict']);
  const { strict = false } = options;
  const rules = strict ? { ...RULES, ...STRICT_RULES } : RULES;
  return Object.entries(rules).map(([name, rule]) => ({ name, run: () => runRule(harness, rule, strict) }));
}

/** The three peers of a case. The first two are already started. */
type Peers = readonly [Peer, Peer, Peer];

type Rule = (peers: Peers) => Promise<void>;
type Rules = Readonly<Record<string, Rule>>;

const RULES: Rules = {
  'delivers a request to the addressed peer only, and returns its reply': async ([a, b, c]) => {
    await c.start();
    for (const [id, to] of [b, c, b].entries()) {
      const reply = await a.ask(to, peerRequest(id));
      checkSame(reply, { ...snapshot(to.ip), id }, `the reply from ${to.ip}`);
    }
    const counts = [a, b, c].map((peer) => peer.received.length);
    checkSame(counts, [0, 2, 1], 'the requests that a, b and c received');
    check(
      b.senders.every((sender) => typeof sender === 'string'),
      'the sender passed to receive() must be a string',
    );
  },
  'delivers requests and replies unchanged': async ([a, b]) => {
    b.receive = async () => EDGE_CASE_REPLY;
    const request: RaftRequest = { type: 'beat', ...EDGE_CASE_REQUEST };
    const reply = await a.ask(b, request);
    checkSame(b.received, [request], 'the request');
    checkSame(reply, EDGE_CASE_REPLY, 'the reply');
  },
  'carries every field of every message, including unknown fields': async ([a, b]) => {
    // Operators' requests come last, because a transport may close its connection when it rejects one.
    const rank = ({ request }: Exchange): number => Number(OPERATOR_REQUESTS.has(request.type));
    for (const { request, reply } of EXCHANGES.toSorted((x, y) => rank(x) - rank(y))) {
      let arrived: unknown;
      b.receive = async (received) => {
        // A duplicate of an earlier request may still arrive.
        if (Object(received).type === request.type) arrived = received;
        return reply;
      };
      if (OPERATOR_REQUESTS.has(request.type) && !(await a.delivers(b, request, () => arrived !== undefined)))
        continue;
      const answer = await a.ask(b, request);
      checkFields(arrived, request, `the ${request.type} request`);
      checkFields(answer, reply, `the reply to a ${request.type} request`);
      if (request.type !== 'beat' || a.transport.broadcast === undefined) continue;
      arrived = undefined;
      checkFields(await a.broadcast(b, request), reply, 'the reply to a broadcast');
      checkFields(arrived, request, 'the broadcast');
    }
  },
  'keeps empty arrays, which every heartbeat contains': async ([a, b]) => {
    const request: RaftRequest = { type: 'beat', peer: snapshot(a.ip), datums: [] };
    const expected: StateReply = { ...EDGE_CASE_REPLY, peers: [] };
    b.receive = async () => expected;
    const reply = await a.ask(b, request);
    checkSame(b.received, [request], 'the request');
    checkSame(reply, expected, 'the reply');
  },
  'resolves with an error reply instead of rejecting': async ([a, b]) => {
    const refusals: readonly RaftReply[] = [
      { code: 'OUT_OF_DATE', message: 'term 3 is older than 4', term: 4 },
      { code: 'BAD_REQUEST', message: '' },
      { code: 'INTERNAL', message: 'assertion failed: "x"' },
    ];
    for (const refusal of refusals) {
      b.receive = async () => refusal;
      checkSame(await a.ask(b, peerRequest(1)), refusal, 'the error reply');
    }
  },
  'rejects a request to a peer that is not running': async ([a, b, c]) => {
    await a.ask(b, peerRequest(1));
    await b.stop();
    await checkRejects(a.sendWithDeadline(b, peerRequest(2)), 'a request to a peer that was stopped');
    await checkRejects(a.sendWithDeadline(c, peerRequest(3)), 'a request to a peer that was never started');
  },
  'rejects an aborted request without waiting for the peer': async ([a, b]) => {
    const usual = b.receive;
    const arrival = b.silence();
    const abort = new AbortController();
    const sent = a.send(b, peerRequest(1), abort.signal);
    await arrival;
    abort.abort();
    await checkRejects(sent, 'an aborted request');
    b.receive = usual;
    checkSame(await a.ask(b, peerRequest(2)), { ...snapshot(b.ip), id: 2 }, 'the next reply');
  },
  'matches out-of-order replies to concurrent requests': async ([a, b, c]) => {
    const total = 8;
    const waiting: (() => void)[] = [];
    await c.start();
    b.receive = (request) => {
      return new Promise((resolve) => {
        waiting.push(() => resolve({ ...snapshot(b.ip), id: idOf(request) }));
        if (b.received.length >= total) for (const answer of waiting.reverse()) answer();
      });
    };
    const ids = Array.from({ length: total }, (_, id) => id);
    const replies = await Promise.all(ids.map((id) => (id % 2 === 0 ? a : c).ask(b, peerRequest(id))));
    checkSame(replies.map(idOf), ids, 'the ids of the replies');
  },
  'copies requests and replies': async ([a, b]) => {
    const kept = structuredClone(EDGE_CASE_REPLY);
    b.receive = async (request) => {
      overwriteFields(request);
      return kept;
    };
    const request: RaftRequest = { type: 'beat', ...structuredClone(EDGE_CASE_REQUEST) };
    for (const _ of ['first', 'second']) {
      overwriteFields(await a.ask(b, request));
      checkSame(request, { type: 'beat', ...EDGE_CASE_REQUEST }, "the sender's request object");
      checkSame(kept, EDGE_CASE_REPLY, "the receiver's reply object");
    }
  },
  'receives nothing after stop()': async ([a, b]) => {
    await a.ask(b, peerRequest(1));
    await b.stop();
    for (const id of [2, 3])
      await outcomeOf(a.sendWithDeadline(b, peerRequest(id)), 'a request to a stopped peer');
    checkSame(b.received.map(idOf), [1], 'the ids of the requests that arrived');
  },
  'can restart after stop()': async ([a, b]) => {
    for (const id of [1, 2]) {
      await b.stop();
      await b.transport.start(b.ip, async () => ({ ...snapshot(b.ip), id: 10 * id }));
      checkSame(
        idOf(await a.askWithRetry(b, peerRequest(id))),
        10 * id,
        'the reply id from a restarted receiver',
      );
      await a.stop();
      await a.start();
      checkSame(idOf(await a.ask(b, peerRequest(id))), 10 * id, 'the reply id for a restarted sender');
      checkSame(idOf(await b.askWithRetry(a, peerRequest(id))), id, 'the reply id from a restarted sender');
    }
  },
  'stop() does not wait for pending replies': async ([a, b]) => {
    const arrival = b.silence();
    const abort = new AbortController();
    const sent = a.send(b, peerRequest(1), abort.signal);
    await arrival;
    await b.stop();
    abort.abort();
    await outcomeOf(sent, 'a request to a peer that stopped before it answered');
  },
  /** A transport may omit the disconnect signal, because only `releaseOnDisconnect` needs it. */
  'aborts the signal of a held request only when the sender disconnects': async ([a, b]) => {
    const arrival = b.silence();
    const abort = new AbortController();
    const sent = a.send(b, { type: 'hold', ip: a.ip, wait: true }, abort.signal);
    const gone = await arrival;
    check(gone?.aborted !== true, 'the signal was aborted while the sender was still connected');
    const told = new Promise((resolve) => gone?.addEventListener('abort', resolve));
    // A node aborts its requests before it stops the transport.
    if (!a.isStrict) abort.abort();
    await a.stop();
    if (gone?.aborted === false) await within(told, 'the disconnect signal');
    await outcomeOf(sent, 'a request in flight when its sender stopped');
  },
  'broadcast(), if implemented, reaches each peer once and attributes each reply': async ([a, b, c]) => {
    if (a.transport.broadcast === undefined) return;
    await c.start();
    const answers = new Map<string, unknown>();
    const all = new Promise<void>((resolve) => {
      const answered = (from: string, reply: unknown): void => {
        if (answers.set(from, reply).size === 2) resolve();
      };
      const { signal } = new AbortController();
      a.transport.broadcast?.([b.ip, c.ip], peerRequest(1), { signal, answered });
    });
    await within(all, 'the replies to a broadcast');
    // Ask each peer once more, so that a duplicate of the broadcast has time to arrive.
    for (const peer of [b, c]) {
      checkSame(answers.get(peer.ip), { ...snapshot(peer.ip), id: 1 }, `the reply from ${peer.ip}`);
      await a.ask(peer, peerRequest(2));
      checkSame(peer.received.map(idOf), [1, 2], `the ids of the requests that ${peer.ip} received`);
    }
  },
  'broadcast(), if implemented, reaches only its recipients': async ([a, b, c]) => {
    if (a.transport.broadcast === undefined) return;
    await c.start();
    await a.broadcast(b, peerRequest(1));
    // This gives a stray copy of the broadcast time to arrive.
    await a.ask(c, peerRequest(2));
    const hasStrayCopy = [a, c].some((peer) => peer.received.map(idOf).includes(1));
    check(
      !hasStrayCopy,
      `a broadcast to ${b.ip} reached another node too; drop it on nodes that are not in "to"`,
    );
  },
};

/**
 * The cases that run only with the `strict` option. They test behavior that a node never relies on. For
 * example, a node always calls `start` and `stop` in the proper order, and its `receive` function never
 * rejects.
 */
const STRICT_RULES: Rules = {
  'rejects an already aborted request without sending it': async ([a, b]) => {
    await checkRejects(a.send(b, peerRequest(1), AbortSignal.abort()), 'an already aborted request');
    await a.ask(b, peerRequest(2));
    checkSame(b.received.map(idOf), [2], 'the ids of the requests that arrived');
  },
  'fails the request and keeps serving when receive() rejects': async ([a, b]) => {
    const usual = b.receive;
    b.receive = () => Promise.reject(new Error('thrown by the contract'));
    // The transport may reject, or resolve with an error reply.
    const outcome = await outcomeOf(a.send(b, peerRequest(1)), 'a request for which receive() rejected');
    const isReply = outcome.status === 'fulfilled' && !isRefusal(outcome.value);
    check(!isReply, 'the request succeeded although receive() rejected');
    b.receive = usual;
    checkSame(await a.ask(b, peerRequest(2)), { ...snapshot(b.ip), id: 2 }, 'the next reply');
  },
  'rejects requests before start() and after stop()': async ([, b, c]) => {
    await checkRejects(c.send(b, peerRequest(1)), 'a request before start()');
    await c.start();
    await c.ask(b, peerRequest(2));
    await c.stop();
    await checkRejects(c.send(b, peerRequest(3)), 'a request after stop()');
    checkSame(b.received.map(idOf), [2], 'the ids of the requests that arrived');
  },
  'stop() is idempotent and allowed before start()': async ([, b, c]) => {
    await c.stop();
    await c.start();
    await c.ask(b, peerRequest(1));
    await Promise.all([c.stop(), c.stop()]);
    await c.stop();
  },
  'rejects a second start() and keeps the original receiver': async ([a, b, c]) => {
    const usurper: Receive = async () => ({ ...snapshot(b.ip), id: 999 });
    for (const ip of [b.ip, c.ip]) {
      await checkRejects(b.transport.start(ip, usurper), `a second start, at ${ip},`);
      checkSame(idOf(await a.ask(b, peerRequest(1))), 1, 'the reply id after a second start()');
    }
    await b.stop();
    for (const peer of [b, c]) await checkRejects(a.send(peer, peerRequest(2)), 'a request after stop()');
  },
  'stop() rejects requests in flight': async ([a, b]) => {
    const arrival = b.silence();
    const sent = a.send(b, peerRequest(1));
    await arrival;
    await a.stop();
    await checkRejects(sent, 'a request in flight when its transport stopped');
  },
};

class Peer {
  readonly transport: Transport;
  readonly ip: string;
  readonly isStrict: boolean;
  /** The requests that arrived. Duplicates are recorded only in strict mode. */
  readonly received: unknown[] = [];
  readonly senders: unknown[] = [];
  /** The request handler. A case may replace it at any time. */
  receive: Receive = async (request) => ({ ...snapshot(this.ip), id: idOf(request) });

  constructor(transport: Transport, ip: string, isStrict: boolean) {
    this.isStrict = isStrict;
    this.transport = transport;
    this.ip = ip;
  }

  async start(): Promise<void> {
    const started = this.transport.start(this.ip, (request, from, gone) => {
      const isDuplicate = this.received.some((earlier) => isSame(earlier, request));
      if (this.isStrict || !isDuplicate) this.received.push(structuredClone(request));
      this.senders.push(from);
      return this.receive(request, from, gone);
    });
    await within(started, 'start()');
  }

  async stop(): Promise<void> {
    await within(this.transport.stop(), 'stop()');
  }

  /** Stops replying. Resolves with the disconnect signal of the next request. */
  silence(): Promise<AbortSignal | undefined> {
    const arrival = new Promise<AbortSignal | undefined>((resolve) => {
      this.receive = (_request, _from, gone) => {
        resolve(gone);
        return new Promise(() => {});
      };
    });
    return within(arrival, 'the arrival of a request');
  }

  /** Sends a request. Await the outcome with {@link checkRejects} or {@link outcomeOf}. */
  send(to: Peer, request: RaftRequest, signal: AbortSignal = new AbortController().signal): Promise<unknown> {
    const sent = Promise.try(() => this.transport.request(to.ip, request, { signal }));
    // Avoids an unhandled rejection if the test case fails before it awaits the request.
    sent.catch(() => {});
    return sent;
  }

  /**
   * Sends a request that may be lost, and aborts it at a deadline as a node would. In strict mode the
   * transport must notice the loss itself.
   */
  sendWithDeadline(to: Peer, request: RaftRequest): Promise<unknown> {
    if (this.isStrict) return this.send(to, request);
    const deadline = new AbortController();
    const timer = setTimeout(() => deadline.abort(), DEADLINE_MS);
    return this.send(to, request, deadline.signal).finally(() => clearTimeout(timer));
  }

  /** Sends a request that the transport may refuse to carry, and returns whether it arrived before a deadline. */
  async delivers(to: Peer, request: RaftRequest, hasArrived: () => boolean): Promise<boolean> {
    const deadline = new AbortController();
    await within(this.send(to, request, deadline.signal), 'a reply', DEADLINE_MS).catch(() =>
      deadline.abort(),
    );
    return hasArrived();
  }

  ask(to: Peer, request: RaftRequest): Promise<unknown> {
    return within(this.send(to, request), `the reply from ${to.ip}`);
  }

  /** Like {@link ask}, but uses the transport's `broadcast` method. */
  broadcast(to: Peer, request: RaftRequest): Promise<unknown> {
    const done = new AbortController();
    const reply = new Promise((resolve) => {
      const answered = (from: string, answer: unknown): void => void (from === to.ip && resolve(answer));
      this.transport.broadcast?.([to.ip], request, { signal: done.signal, answered });
    });
    return within(reply, 'the reply to a broadcast').finally(() => done.abort());
  }

  /**
   * Calls {@link ask} and retries on failure, because a request to a restarted peer may hit a stale
   * connection.
   */
  async askWithRetry(to: Peer, request: RaftRequest): Promise<unknown> {
    for (let attempt = 1; attempt < 3; attempt++) {
      const outcome = await outcomeOf(this.sendWithDeadline(to, request), `the reply from ${to.ip}`);
      if (outcome.status === 'fulfilled') return outcome.value;
    }
    return this.ask(to, request);
  }
}

async function runRule(harness: TransportHarness, rule: Rule, isStrict: boolean): Promise<void> {
  const { transports, ips, dispose } = await harness.create(3);
  const peers = transports.map((transport, at) => new Peer(transport, ips[at] ?? '', isStrict));
  const [a, b, c] = peers;
  try {
    const isComplete = a !== undefined && b !== undefined && c !== undefined && peers.length === 3;
    check(isComplete, `create(3) must return 3 transports, got ${peers.length}`);
    check(new Set(ips).size === 3, `create(3) must return 3 distinct addresses, got ${ips.join(', ')}`);
    await a.start();
    await b.start();
    await rule([a, b, c]);
  } finally {
    // Ignore errors from stop(), which other test cases cover. An error here would mask the original failure.
    await Promise.allSettled(peers.map((peer) => peer.stop()));
    await dispose();
  }
}

async function within<T>(promise: Promise<T>, what: string, ms: number = TIMEOUT_MS): Promise<T> {
  const { promise: late, reject } = Promise.withResolvers<never>();
  const timer = setTimeout(reject, ms, new Error(`timed out after ${ms} ms waiting for ${what}`));
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

async function outcomeOf(promise: Promise<unknown>, what: string): Promise<PromiseSettledResult<unknown>> {
  const [outcome] = await within(Promise.allSettled([promise]), what);
  return outcome;
}

async function checkRejects(promise: Promise<unknown>, what: string): Promise<void> {
  const outcome = await outcomeOf(promise, what);
  check(outcome.status === 'rejected', `${what} should reject, but resolved`);
  const { reason } = outcome;
  check(
    reason instanceof Error || isBuiltIn(reason, 'Error') || isBuiltIn(reason, 'DOMException'),
    `${what} should reject with an Error, got ${reason}`,
  );
}

/** Compares JSON values deeply. */
function checkSame(actual: unknown, expected: unknown, what: string): void {
  check(isSame(actual, expected), `${what}: expected ${show(expected)}, got ${show(actual)}`);
}

/** Like `checkSame`, but names the first field that differs, because the messages are long. */
function checkFields(actual: unknown, expected: unknown, what: string, path: readonly string[] = []): void {
  if (typeof actual === 'object' && actual !== null && typeof expected === 'object' && expected !== null)
    for (const name of Object.keys({ ...expected, ...actual }))
      checkFields(Reflect.get(actual, name), Reflect.get(expected, name), what, [...path, name]);
  checkSame(actual, expected, path.length === 0 ? what : `the field ${path.join('.')} of ${what}`);
}

function isSame(a: unknown, b: unknown): boolean {
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return Object.is(a, b);
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const [left, right] = [new Map(Object.entries(a)), new Map(Object.entries(b))];
  if (left.size !== right.size) return false;
  return [...left].every(([key, value]) => right.has(key) && isSame(value, right.get(key)));
}

/** Overwrites every writable property, recursively. */
function overwriteFields(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, inner] of Object.entries(value)) {
    overwriteFields(inner);
    Reflect.set(value, key, 'defaced');
  }
}

function peerRequest(id: number): RaftRequest {
  return { type: 'peer', id };
}

function idOf(message: unknown): number {
  const isNumbered = typeof message === 'object' && message !== null && 'id' in message;
  return isNumbered && typeof message.id === 'number' ? message.id : Number.NaN;
}

function isRefusal(reply: unknown): boolean {
  return typeof reply === 'object' && reply !== null && 'code' in reply;
}

function snapshot(ip: string): PeerSnapshot {
  return { ip, state: 'FOLLOWER', term: 3, voteFor: null, leaderDueMs: 1500, heartbeatDueMs: 0 };
}

/** Values that a lossy encoding would corrupt. */
const EDGE_CASE_PEER: PeerSnapshot = {
  ip: 'Zürich-节点-🛰️-"\\\u0000\n\u2028\ud800',
  state: 'LEADER',
  term: Number.MAX_SAFE_INTEGER,
  voteFor: null,
  leaderDueMs: 0.1 + 0.2,
  heartbeatDueMs: -1.5e-7,
};

const EDGE_CASE_REQUEST: Beat = {
  peer: EDGE_CASE_PEER,
  datums: [
    { key: '', timestamp: 0 },
    { key: '__proto__', timestamp: Number.MAX_SAFE_INTEGER },
    { key: ' null ', timestamp: 1_700_000_000_000.125 },
  ],
  leaderTimeoutMs: 1e21,
  sentAt: Number.MAX_SAFE_INTEGER - 1,
};

const EDGE_CASE_REPLY: StateReply = {
  ip: '2001:db8::1',
  state: 'CANDIDATE',
  term: Number.MAX_SAFE_INTEGER,
  leader: null,
  isLeader: false,
  rejoining: true,
  votes: true,
  peers: [EDGE_CASE_PEER, { ...snapshot('b:1'), voteFor: 'née' }, { ...snapshot(''), term: 0 }],
  members: [],
};
