import { Lease } from '../../../src/core/lease.ts';
import { isInstanceListKey } from '../../../src/core/nacos/keys.ts';
import {
  type Dues,
  type NacosDatum,
  type NacosDatumOutput,
  NacosDatums,
  type NacosValue,
  type NacosWrittenOutput,
  type Output,
  type PeerSnapshot,
  RaftCore,
  RaftError,
  RaftPeer,
  RaftPeerSet,
  type RaftRequest,
} from '../../../src/index.ts';
import { decodePeerReply } from '../../../src/wire/decode.ts';
import { decodeNacosDatumsReply } from '../../../src/wire/nacos.ts';
import type { ProxyReply, Step } from './format.ts';
import { byKey, type Marked, marked, markOf, named } from './marks.ts';
import {
  byIp,
  clean,
  errorText,
  eventText,
  inOrder,
  type Outcome,
  type Result,
  type Sent,
  saveText,
  sorted,
} from './outcome.ts';
import { isBeingAsked, isNewest, type Pending, type World } from './world.ts';

const TICK_MS = 500;
/**
 * The time at which a replay starts. A deadline is the current time plus a random delay, and that delay may
 * have a tiny floating-point error. The start time is large enough that the addition rounds the error away,
 * so deadlines are whole ms.
 */
const START_MS = 1_000_000;
/** How long Nacos waits for a quorum. */
const PUBLISH_TIMEOUT_MS = 5_000;
/** Nacos's default timings. */
const TIMING = { leaderTimeoutMs: 15_000, heartbeatMs: 5_000, randomMs: 5_000 };

/**
 * Runs `step` on a real core with Nacos rules. The core starts from the state in `world`, and `world` is not
 * modified.
 */
export function replay(world: World, step: Step): Outcome {
  return new Replay(world, step).run();
}

/** Loads a recorded state into a new core, and runs one step on it. */
class Replay {
  readonly #world: World;
  readonly #step: Step;
  readonly #core: RaftCore;
  readonly #peers: RaftPeerSet;
  readonly #draws: readonly number[];
  #drawn = 0;
  #random: () => number;
  /** The random election and heartbeat deadlines that Nacos chose for new remote members. */
  #othersDues: number[] = [];
  #ownDues: readonly number[] = [];
  #now = START_MS;
  readonly #events: string[] = [];
  readonly #sent: Sent[] = [];
  readonly #saved: string[] = [];
  readonly #stored: string[] = [];
  readonly #notified: string[] = [];
  /** The outcome of a local publish. Null until the publish completes. */
  #written: NacosWrittenOutput | null = null;

  constructor(world: World, step: Step) {
    this.#world = world;
    this.#step = step;
    this.#draws = step.draws ?? [];
    this.#random = () => 0;
    const members = [...world.peers.keys()];
    const freshDues = (): Dues => this.#freshDues();
    const peers = new RaftPeerSet({ local: world.local, members, rules: 'nacos', freshDues });
    const stored = { term: world.localTerm, voteFor: null, promisedMs: 0 };
    const datums = [...world.datums].map(([key, { timestamp, value }]) => {
      return { key, timestamp, value: value as unknown as NacosValue };
    });
    const core = new RaftCore({
      peers,
      timing: TIMING,
      stored,
      nacosDatums: (host) => new NacosDatums(host, datums),
      random: () => this.#random(),
    });
    this.#core = core;
    this.#peers = peers;
    this.#assignDraws();
    this.#datums.sendBeatOnly = world.sendBeatOnly;
    this.#loadOthers();
    this.#loadSelf();
    const { leader } = world;
    if (leader !== null) {
      const isSelf = leader === world.peers.get(world.local);
      peers.state.leader = isSelf ? peers.self : RaftPeer.from(leader);
      peers.state.isLeaderFresh = leader === world.peers.get(leader.ip);
      peers.state.announced = clean(leader);
    }
    this.#listen();
  }

  get #datums(): NacosDatums {
    const { nacosDatums } = this.#core;
    if (nacosDatums === null) throw new Error('Nacos rules are not enabled');
    return nacosDatums;
  }

  run(): Outcome {
    this.#random = () => this.#draw();
    const result = this.#result();
    this.#core.getPeer(this.#now);
    const { leader } = this.#peers;
    return {
      result,
      leader: leader === null ? null : clean(leader),
      peers: byIp(this.#peers.allPeers().map(clean)),
      events: this.#events,
      sent: sorted(this.#sent),
      datums: byKey(this.#datums.keys().map((key) => marked(this.#datums.get(key) ?? { key, timestamp: 0 }))),
      stored: inOrder(this.#step, this.#stored),
      notified: inOrder(this.#step, this.#notified),
      saved: this.#saved,
      drawsLeft: this.#draws.length - this.#drawn,
    };
  }

  get #fetching(): Map<string, 'current' | 'stale'> {
    this.#peers.state.fetching ??= new Map();
    return this.#peers.state.fetching;
  }

  // ---- Loading

  #loadOthers(): void {
    const { local, peers } = this.#world;
    for (const peer of peers.values()) {
      if (peer.ip === local) continue;
      this.#peers.get(peer.ip)?.assign(peer);
      if (peer.state === 'LEADER') this.#peers.state.leaderCount++;
      if (isBeingAsked(this.#world, peer.ip)) this.#fetching.set(peer.ip, 'current');
    }
  }

  /**
   * Loads the local peer into the core. If the local peer is not a member, it is treated as if it had just
   * started. If it is the leader, its vote is set to itself (deviation D2).
   */
  #loadSelf(): void {
    const { local, peers } = this.#world;
    const recorded = peers.get(local);
    const { self } = this.#peers;
    if (recorded === undefined) {
      this.#start();
      return;
    }
    self.assign(recorded.state === 'LEADER' ? { ...recorded, voteFor: local } : recorded);
    const { term, voteFor } = self;
    this.#core.state.now = this.#now;
    this.#core.state.electionDue = this.#now + recorded.leaderDueMs;
    this.#core.state.heartbeatDue = this.#now + recorded.heartbeatDueMs;
    this.#core.state.saving = this.#core.state.durable = { term, voteFor, promisedMs: 0 };
    if (self.state === 'LEADER') this.#core.state.lease = this.#endlessLease();
    if (self.state !== 'CANDIDATE') return;
    const voters = [...peers.values()].filter((peer) => peer.term === term && peer.voteFor === local);
    this.#peers.state.votes = new Set(voters.map(({ ip }) => ip));
  }

  /** Returns a lease that never expires, because under Nacos rules a leader needs no acknowledgements. */
  #endlessLease(): Lease {
    const lease = new Lease(this.#core.timing);
    lease.begin(this.#now, [], [], 0);
    lease.tryAcquire(this.#now);
    return lease;
  }

  /** Starts the core with the random numbers that Nacos drew for a new local peer. */
  #start(): void {
    const [leaderDueMs = 0, heartbeatDueMs = 0] = this.#ownDues;
    const draws = [leaderDueMs / TIMING.randomMs, heartbeatDueMs / TIMING.heartbeatMs];
    this.#random = () => draws.shift() ?? 0;
    // The core starts when it receives its first input, so send an input that has no other effect.
    this.#core.disconnected(this.#world.local, this.#now);
  }

  /**
   * Gives each new peer, in member order, two of the recorded random numbers: its election deadline and its
   * heartbeat deadline.
   */
  #assignDraws(): void {
    const step = this.#step;
    const draws = [...(step.initDraws ?? [])];
    const fresh =
      step.op === 'changeMembers'
        ? step.in.members.filter((ip) => !this.#world.peers.has(ip))
        : [this.#world.local];
    const own = fresh.indexOf(this.#world.local);
    if (own >= 0) this.#ownDues = draws.splice(2 * own, 2);
    this.#othersDues = draws;
  }

  #freshDues(): Dues {
    const [leaderDueMs = 0, heartbeatDueMs = 0] = this.#othersDues.splice(0, 2);
    return { leaderDueMs, heartbeatDueMs };
  }

  #listen(): void {
    for (const [name, type] of EVENTS) {
      this.#peers.on(name, ({ leader, term }) => this.#events.push(eventText(type, leader.ip, term)));
    }
    this.#peers.on('error', (error) => this.#events.push(`error ${error.message}`));
  }

  // ---- The step

  #result(): Result {
    try {
      const value = this.#apply();
      return { value: typeof value === 'object' && value !== null && 'ip' in value ? clean(value) : value };
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'INTERNAL') throw error;
      return { error: errorText(error.message) };
    } finally {
      this.#runOutputs();
    }
  }

  #apply(): PeerSnapshot | boolean | null | readonly (Marked | null)[] {
    const step = this.#step;
    const core = this.#core;
    switch (step.op) {
      case 'receivedVote':
        return core.receivedVote({ peer: step.in.remote }, this.#now);
      case 'receivedBeat': {
        const { peer, datums } = step.in.beat;
        return core.receivedBeat({ peer: clean(peer), datums }, this.#now);
      }
      case 'masterElectionTick':
        return this.#tick(step.in.times, 'heartbeatDue');
      case 'heartBeatTick':
        return this.#tick(step.in.times, 'electionDue');
      case 'peerReply':
        return this.#answer(this.#pending(step.in.request), step.in.status, step.in.body);
      case 'peerReplyError':
        return this.#fail(this.#pending(step.in.request), badReply('the connection failed'));
      case 'makeLeader':
        return this.#peers.makeLeader(step.in.candidate);
      case 'decideLeader':
        return this.#peers.decideLeader(step.in.candidate);
      case 'changeMembers':
        this.#peers.changePeers(step.in.members);
        return null;
      case 'setTerm':
        return null;
      case 'getPeer':
        return core.getPeer(this.#now);
      case 'getLeader':
        return this.#leader();
      case 'isLeader':
        return this.#peers.isLeader(step.in.ip);
      case 'onPublish': {
        const { datum, source } = step.in;
        this.#datums.receivedCommit({ datum: datum as NacosDatum, source }, this.#now);
        return null;
      }
      case 'onDelete':
        this.#datums.receivedDelete(step.in, this.#now);
        return null;
      case 'signalPublish':
        return this.#publish(step.in.key, step.in.value, step.in.proxyReply);
      case 'signalDelete':
        return this.#remove(step.in.key, step.in.proxyReply);
      case 'serviceRemove':
        return this.#serviceRemove(step.in.key, step.in.proxyReply);
      case 'datumGet':
        return this.#getDatums(step.in.keys);
      case 'setSendBeatOnly':
        this.#datums.sendBeatOnly = step.in.value;
        return null;
    }
  }

  #publish(key: string, value: NacosValue, proxyReply: ProxyReply | undefined): null {
    const write = this.#datums.publish(key, value, this.#now);
    if ('forwardTo' in write) {
      return this.#forward(write.forwardTo, 'publish', { key, value: markOf(key, value) }, proxyReply);
    }
    this.#runOutputs();
    this.#datums.expire(this.#now + PUBLISH_TIMEOUT_MS);
    this.#runOutputs();
    if (this.#written?.write !== write.write) throw new Error('the publish did not end');
    if (this.#written.error !== null) throw this.#written.error;
    return null;
  }

  #remove(key: string, proxyReply: ProxyReply | undefined): null {
    const forwardTo = this.#datums.remove(key, this.#now);
    return forwardTo === null ? null : this.#forward(forwardTo, 'remove', key, proxyReply);
  }

  /** Emulates Nacos's service layer, which deletes instance lists itself and has no raftbeat counterpart. */
  #serviceRemove(key: string, proxyReply: ProxyReply | undefined): null {
    const { leader } = this.#peers;
    if (leader === null || leader.ip === this.#world.local || !isInstanceListKey(key))
      return this.#remove(key, proxyReply);
    this.#datums.receivedDelete({ key, source: leader }, this.#now);
    return null;
  }

  #forward(to: string, what: 'publish' | 'remove', about: unknown, reply: ProxyReply = {}): null {
    this.#sent.push({ to, what, peer: null, about });
    const { status, contentType, body = '' } = reply;
    if (status === undefined) throw badReply('the connection failed');
    if (status !== 200) throw badReply(`leader failed, caused by: ${body}`);
    if (contentType === null) throw badReply('not an answer of Nacos');
    return null;
  }

  #getDatums(keys: string): readonly (Marked | null)[] {
    if (keys === '') throw badReply(`Param 'keys' is required.`);
    const { datums } = this.#datums.received({ keys: keys.split(',') });
    return datums.map((datum) => (datum === null ? null : marked(datum)));
  }

  /**
   * Advances the election timer or the heartbeat timer. The recordings advance the two timers separately, so
   * the timer named by `frozen` keeps its remaining time.
   */
  #tick(times: number, frozen: 'heartbeatDue' | 'electionDue'): null {
    for (let n = 0; n < times; n++) {
      this.#now += TICK_MS;
      const { state } = this.#core;
      const due = state[frozen];
      state[frozen] = Number.POSITIVE_INFINITY;
      this.#core.tick(this.#now);
      if (state[frozen] === Number.POSITIVE_INFINITY) state[frozen] = due + TICK_MS;
      this.#runOutputs();
    }
    return null;
  }

  #leader(): PeerSnapshot | null {
    this.#core.getPeer(this.#now);
    return this.#peers.leader;
  }

  /**
   * Returns the pending request that the current step answers. If the request asks for a remote peer's state,
   * this method also marks the request as in flight in the core. raftbeat never requests its own state
   * (deviation D14).
   */
  #pending(request: number): Pending {
    const pending = this.#world.pending.get(request);
    if (pending === undefined) throw new Error(`no request ${request} is pending`);
    const { target, what, isForgotten } = pending;
    const isInFlight = !isForgotten && target !== this.#world.local;
    if (what === 'peer' && !isInFlight) this.#fetching.delete(target);
    else if (what === 'peer')
      this.#fetching.set(target, isNewest(this.#world, pending) ? 'current' : 'stale');
    return pending;
  }

  #answer(pending: Pending, status: number, body: string): null {
    if (status !== 200) return this.#fail(pending, badReply(`status ${status}`));
    const { target, what, term, beat } = pending;
    if (what === 'commit') return this.#acknowledged(pending);
    if (what === 'delete') return this.#deleteAcknowledged();
    let reply: PeerSnapshot;
    try {
      if (what === 'datums') return this.#fetched(beat?.remote.term ?? 0, body);
      reply = decode(body);
    } catch (error) {
      if (!(error instanceof RaftError)) throw error;
      this.#fail(pending, error);
      throw error;
    }
    const granted = reply.voteFor === this.#world.local;
    if (what === 'vote') this.#core.receivedVoteReply(target, { ...reply, granted }, this.#now);
    else if (what === 'beat')
      this.#core.receivedBeatReply(target, { ...reply, requestTerm: term }, this.#now);
    else this.#core.receivedPeer(target, reply, this.#now);
    return null;
  }

  /**
   * Delivers a late acknowledgement of a commit. The acknowledgement matches no pending publish, because each
   * publish completes within its own step.
   */
  #acknowledged({ target }: Pending): null {
    const source = this.#peers.self.snapshot();
    this.#datums.receivedAck(target, { datum: { key: '', timestamp: 0, value: {} }, source }, this.#now);
    return null;
  }

  #deleteAcknowledged(): null {
    this.#datums.receivedDeleteAck(this.#now);
    return null;
  }

  #fetched(leaderTerm: number, body: string): null {
    this.#datums.receivedDatums(leaderTerm, decodeNacosDatumsReply({ datums: parse(body) }), this.#now);
    return null;
  }

  #fail({ target, what }: Pick<Pending, 'target' | 'what'>, error: RaftError): null {
    const peer = this.#peers.self.snapshot();
    const request: RaftRequest =
      what === 'peer'
        ? { type: 'peer' }
        : what === 'beat'
          ? { type: 'beat', peer, datums: [] }
          : what === 'vote'
            ? { type: 'vote', peer }
            : { type: 'nacosGet', keys: [] };
    this.#core.requestFailed(target, request, error, this.#now);
    return null;
  }

  // ---- Core outputs

  /**
   * Carries out the core's outputs. Saves complete immediately. Requests that failed in the recording fail
   * immediately.
   */
  #runOutputs(): void {
    for (let outputs = this.#core.takeOutputs(); outputs.length > 0; outputs = this.#core.takeOutputs()) {
      for (const output of outputs) this.#do(output);
    }
  }

  #do(output: Output): void {
    if (output.type === 'save') {
      this.#saved.push(saveText(output.state));
      this.#core.saved(output.state, this.#now);
    } else if (output.type === 'fetchPeer')
      this.#send(output.from, { what: 'peer', peer: null, about: null });
    else if (output.type === 'nacosWritten') this.#written = output;
    else if (output.type === 'nacosDatum') this.#changed(output);
    else if (output.type !== 'send') throw new Error(`unexpected ${output.type}`);
    else for (const to of output.to) this.#send(to, this.#normalize(output.request), output.request);
  }

  #changed({ key, datum, isStored }: NacosDatumOutput): void {
    this.#notified.push(`${datum === null ? 'DELETE' : 'CHANGE'} ${key}`);
    if (isStored) this.#stored.push(datum === null ? `delete ${key}` : `write ${key} ${datum.timestamp}`);
  }

  /** Normalizes a request, and checks that its term and vote were saved before it was sent (deviation D4). */
  #normalize(request: RaftRequest): Omit<Sent, 'to'> {
    switch (request.type) {
      case 'vote':
        return { what: 'vote', peer: this.#checkSaved(request.peer), about: null };
      case 'beat':
        return {
          what: 'beat',
          peer: this.#checkSaved(request.peer),
          about: byKey(request.datums.map(named)),
        };
      case 'nacosGet':
        return { what: 'datums', peer: null, about: request.keys };
      case 'nacosCommit':
        return { what: 'commit', peer: this.#checkSaved(request.source), about: marked(request.datum) };
      case 'nacosDelete': {
        const { key, source } = request;
        return { what: 'delete', peer: this.#checkSaved(source), about: marked({ key, timestamp: 0 }) };
      }
      default:
        throw new Error(`unexpected request type ${request.type}`);
    }
  }

  #checkSaved(peer: PeerSnapshot): PeerSnapshot {
    if (saveText(this.#core.state.durable) === saveText(peer)) return clean(peer);
    throw new Error('a request left before the term and vote in it were saved');
  }

  #send(to: string, sent: Omit<Sent, 'to'>, request: RaftRequest = { type: 'peer' }): void {
    this.#sent.push({ to, ...sent });
    const transport = this.#step.transport?.[to];
    if (transport === '200' && request.type === 'nacosCommit')
      this.#datums.receivedAck(to, request, this.#now);
    else if (transport === 'throw' || transport === 'error' || transport === '500') {
      this.#fail({ target: to, what: sent.what }, badReply('the connection failed'));
    } else if (transport !== undefined && transport !== 'never') {
      throw new Error(`unknown transport outcome ${transport} in the recording`);
    }
  }

  #draw(): number {
    return (this.#draws[this.#drawn++] ?? 0) / TIMING.randomMs;
  }
}

const EVENTS = [
  ['makeLeader', 'MakeLeaderEvent'],
  ['leaderElectFinished', 'LeaderElectFinishedEvent'],
  ['leaderLost', 'LeaderLostEvent'],
] as const;

/** Decodes a peer from a Nacos reply, in which null fields are omitted. */
function decode(body: string): PeerSnapshot {
  return decodePeerReply(parse(body));
}

function parse(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch (cause) {
    throw badReply(String(cause));
  }
}

function badReply(message: string): RaftError {
  return new RaftError('BAD_REPLY', message);
}
