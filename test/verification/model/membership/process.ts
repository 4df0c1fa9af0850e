import { RaftCore } from '../../../../src/core/core.ts';
import type { RaftError } from '../../../../src/core/errors.ts';
import type { Beat, BeatReply, PeerReply, Vote, VoteReply } from '../../../../src/core/messages.ts';
import type { SaveOutput, StoredState } from '../../../../src/core/outputs.ts';
import { RaftPeerSet } from '../../../../src/core/peer-set.ts';
import { type Batch, NO_DATA } from '../../../../src/core/registry/datum.ts';
import type { MemberChange } from '../../../../src/core/registry/members.ts';
import { Registry } from '../../../../src/core/registry/registry.ts';
import { type MembershipBounds, priorityOf } from './bounds.ts';
import { awaitedFounders, lastingState } from './fingerprint.ts';
import { NODES, NOW, TIMING } from './setting.ts';
import { expireTimers, stopWaiting } from './timers.ts';

export type Message = { readonly from: string; readonly to: string } & (
  | { readonly type: 'heartbeat'; readonly body: Beat }
  | { readonly type: 'ack'; readonly body: BeatReply }
  | { readonly type: 'vote request'; readonly body: Vote }
  | { readonly type: 'vote reply'; readonly body: VoteReply }
  | { readonly type: 'term request'; readonly body: number }
  | { readonly type: 'term reply'; readonly body: PeerReply }
);

export type Input =
  | Message
  | { readonly type: 'campaign' | 'write' | 'restart' | 'stop waiting' | 'send' | 'send without batches' }
  | { readonly type: 'call'; readonly change: MemberChange }
  | { readonly type: 'torn save'; readonly message: Message };

/**
 * Describes how a process starts. A `store` above 0 means that the process starts with a new, empty store
 * that has this id.
 */
export interface Origin {
  readonly ip: string;
  readonly members: readonly string[];
  readonly store: number;
}

/** Whether a core threw `error` to reject a request, and not because it is broken. */
export function isRejection(error: unknown): error is RaftError {
  const { code } = error as Partial<RaftError>;
  return code !== undefined && code !== 'INTERNAL';
}

/**
 * A real core and its store, with the clock stopped. Before each input, every timer is made due and every
 * promise not to elect another leader expires, but a leader's lease stays valid. The model therefore allows
 * more than can happen in reality.
 */
export class Process {
  core: RaftCore;
  log: readonly Batch[] = [];
  /**
   * The highest term that this process has won or has seen in a heartbeat. The model tracks it independently
   * of the core.
   */
  heardTerm = 0;
  readonly #origin: Origin;
  readonly #bounds: MembershipBounds;
  #stored: StoredState | null;
  #voteRequests: readonly Message[] = [];

  constructor(origin: Origin, bounds: MembershipBounds) {
    this.#origin = origin;
    this.#bounds = bounds;
    // A stored promise spares the search the states before a follower's first one. A node that has always been
    // alone has made none, and would otherwise have to wait before its first election.
    const promisedMs = origin.members.length === 1 ? 0 : TIMING.leaderTimeoutMs;
    this.#stored = origin.store > 0 ? null : { term: 0, voteFor: null, promisedMs };
    this.core = this.#start();
  }

  /** Whether a quorum has acknowledged a heartbeat that this leader sent at `NOW`, as of the last input. */
  get hasRenewedLease(): boolean {
    return this.core.self.state === 'LEADER' && this.core.state.lease.majoritySentAt >= NOW;
  }

  /** Everything that affects later behavior, except for `leaderState`. */
  get fingerprint(): string {
    const heardTerm = this.core.registry === null && this.heardTerm;
    return JSON.stringify([this.#origin, this.#stored, this.log, heardTerm, lastingState(this.core)]);
  }

  /**
   * Applies an input. If the input is a request, returns the reply. If it is a `send`, returns the outgoing
   * requests.
   */
  apply(input: Input): readonly Message[] {
    expireTimers(this.core);
    let messages: readonly Message[] = [];
    try {
      messages = this.#dispatch(input);
    } catch (error) {
      if (!isRejection(error)) throw error;
    }
    this.#drain();
    if (this.core.self.state === 'LEADER') this.#hear(this.core.self.term);
    return messages;
  }

  /**
   * Returns the core for use in the liveness check. That check runs the core on a clock that starts at `NOW`
   * and advances.
   */
  release(): RaftCore {
    expireTimers(this.core);
    return this.core;
  }

  #start(): RaftCore {
    const { ip, store } = this.#origin;
    const members = this.#origin.members.map((id) => ({ ip: id, priority: priorityOf(id, this.#bounds) }));
    const version = this.#bounds.versions[ip] ?? { RaftCore, RaftPeerSet, Registry };
    const stored = { ...NO_DATA, tail: this.log };
    const limits = this.#bounds.singleBatches ? { maxMessageSize: 1 } : {};
    const options = { stored, limits, requireElectable: true };
    const core = new version.RaftCore({
      peers: new version.RaftPeerSet({ local: ip, members }),
      random: () => store / 2 ** 48,
      timing: TIMING,
      stored: this.#stored,
      bootstrap: this.#bounds.bootstrap,
      registry: this.#bounds.registry ? (host) => new version.Registry(host, options) : undefined,
    });
    core.tick(NOW);
    return core;
  }

  #dispatch(input: Input): readonly Message[] {
    const { core } = this;
    switch (input.type) {
      case 'send':
      case 'send without batches':
        return this.#requests(input.type === 'send');
      case 'campaign':
        this.#campaign();
        return [];
      case 'write':
        core.write([{ id: 0, key: 'x', value: '1' }], NOW);
        return [];
      case 'call':
        core.changeMembers({ id: 0, term: core.self.term, change: input.change }, NOW);
        return [];
      case 'restart':
        this.core = this.#start();
        return [];
      case 'stop waiting':
        stopWaiting(core);
        return [];
      case 'torn save':
        this.#receive(input.message);
        this.#crashDuringSave();
        return [];
      default:
        return this.#receive(input);
    }
  }

  #receive({ type, body, from, to }: Message): readonly Message[] {
    const { core } = this;
    const back = { from: to, to: from };
    switch (type) {
      case 'heartbeat':
        this.#hear(body.peer.term);
        return [{ ...back, type: 'ack', body: core.receivedBeat(body, NOW) }];
      case 'vote request':
        return [{ ...back, type: 'vote reply', body: core.receivedVote(body, NOW) }];
      case 'term request':
        return [{ ...back, type: 'term reply', body: core.getPeer(NOW, body, from) }];
      case 'ack':
        core.receivedBeatReply(from, body, NOW);
        return [];
      case 'vote reply':
        core.receivedVoteReply(from, body, NOW);
        return [];
      case 'term reply':
        core.receivedPeer(from, body, NOW);
        return [];
    }
  }

  #hear(term: number): void {
    this.heardTerm = Math.max(this.heardTerm, term);
  }

  #requests(withBatches: boolean): readonly Message[] {
    const { state, self, peers, registry } = this.core;
    // A node without a member list queries whichever leader sends it a heartbeat.
    const listed = peers.ips.length === 0 ? NODES : peers.others;
    const queried = state.rejoin === null ? awaitedFounders(this.core) : listed;
    const id = state.rejoin?.id ?? state.founding?.id ?? 0;
    if (queried.length > 0)
      return queried.map((to) => ({ from: self.ip, to, type: 'term request', body: id }));
    if (self.state !== 'LEADER') return self.state === 'CANDIDATE' ? this.#voteRequests : [];
    for (const progress of registry?.state.progress.values() ?? [])
      progress.busyUntil = withBatches ? 0 : Infinity;
    this.core.tick(NOW);
    return this.#drain();
  }

  /**
   * Starts an election. The model grants every pre-vote, because denying a pre-vote could only prevent the
   * election.
   */
  #campaign(): void {
    const { core } = this;
    if (core.self.state === 'LEADER') {
      core.state.lease.state.end = 0;
      core.tick(NOW);
      expireTimers(this.core);
    }
    core.tick(NOW);
    for (const ip of core.peers.otherVoters) {
      const round = core.state.round?.number;
      if (round !== undefined)
        core.receivedVoteReply(ip, { ...core.self.snapshot(), ip, granted: true, round }, NOW);
    }
    this.#voteRequests = this.#drain();
  }

  #crashDuringSave(): void {
    for (const output of this.core.takeOutputs()) {
      if (output.type !== 'save') continue;
      this.#stored = output.state;
      if (output.data !== undefined) break;
    }
    this.core = this.#start();
  }

  /** Completes all saves, and returns the requests that the core wants to send. */
  #drain(): readonly Message[] {
    const from = this.#origin.ip;
    return this.core.takeOutputs().flatMap((output): readonly Message[] => {
      if (output.type === 'save') return this.#save(output);
      if (output.type !== 'send') return [];
      const body = output.request;
      if (body.type === 'beat') return output.to.map((to) => ({ from, to, type: 'heartbeat', body }));
      if (body.type !== 'vote' || body.preVote === true) return [];
      return output.to.map((to) => ({ from, to, type: 'vote request', body }));
    });
  }

  #save({ state, data }: SaveOutput): readonly Message[] {
    const { cutFrom = Infinity, append = [] } = data ?? {};
    this.#stored = state;
    this.log = [...this.log.slice(0, cutFrom - 1), ...append];
    this.core.saved(state, NOW, data);
    return this.#drain();
  }
}
