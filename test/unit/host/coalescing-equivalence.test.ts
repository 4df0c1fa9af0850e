import * as fc from 'fast-check';
import { RaftError, type RaftRequest } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, CoreNode, IN_USE, L, peer } from '../../support/core/cluster.ts';
import { beat, candidate, leaderOf } from '../../support/core/helpers.ts';
import { SEED } from '../../support/messages.ts';
import { sweepOr } from '../../support/sweeps.ts';

/**
 * Checks the property that CoalescedHeartbeats relies on. A host may defer the heartbeats and replies for a
 * core, and deliver only the latest ones just before the core's next input or deadline. The core must then
 * behave as if it had received every message on arrival.
 */

type From = typeof B | typeof C;

type Step = { readonly afterMs: number; readonly from: From } & (
  | { readonly does: 'beat'; readonly terms: number }
  | { readonly does: 'answer'; readonly agoMs: number }
  | { readonly does: 'vote'; readonly terms: number; readonly preVote: boolean; readonly transfer: boolean }
  | { readonly does: 'transfer' | 'tick' | 'ask' | 'resign' }
  | { readonly does: 'voteReply'; readonly granted: boolean }
  | { readonly does: 'failed'; readonly terms: number }
  | { readonly does: 'gain'; readonly ms: number }
);

const common = { afterMs: fc.oneof(fc.nat(L / 5), fc.nat(2 * L)), from: fc.constantFrom<From>(B, C) };
const terms = fc.integer({ min: -1, max: 2 });
const beats = fc.record({
  afterMs: fc.nat(300),
  from: fc.constantFrom<From>(B, B, B, B, B, C),
  does: fc.constant('beat' as const),
  terms: fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, -1),
});
const answers = fc.record({ ...common, does: fc.constant('answer' as const), agoMs: fc.nat(L / 4) });
const other = fc.oneof(
  fc.record({
    ...common,
    does: fc.constant('vote' as const),
    terms,
    preVote: fc.boolean(),
    transfer: fc.boolean(),
  }),
  fc.record({
    ...common,
    does: fc.constantFrom('transfer' as const, 'tick' as const, 'ask' as const, 'resign' as const),
  }),
  fc.record({ ...common, does: fc.constant('voteReply' as const), granted: fc.boolean() }),
  fc.record({ ...common, does: fc.constant('failed' as const), terms }),
  fc.record({ ...common, does: fc.constant('gain' as const), ms: fc.nat(L) }),
);
/** Generates up to 60 steps. About five steps in six come from the generator that is passed in. */
function stepsOf(news: fc.Arbitrary<Step>): fc.Arbitrary<readonly Step[]> {
  return fc.array(fc.oneof({ weight: 5, arbitrary: news }, { weight: 1, arbitrary: other }), {
    maxLength: 60,
  });
}

type Input = (host: CoreNode) => unknown;

/**
 * Two cores that get the same inputs. The eager core gets each input immediately, and the lazy core as late
 * as possible.
 */
class Pair {
  now = 0;
  /** How many inputs the lazy core skipped. */
  skipped = 0;
  readonly #eager: CoreNode;
  readonly #lazy: CoreNode;
  readonly #theirs: number;
  /** The lazy core's deferred inputs, by sender. */
  readonly #deferred = new Map<From, Input>();
  /** For each member and term, the time at which the latest acknowledged heartbeat was sent. */
  readonly #lastAcknowledged = new Map<string, number>();
  #aheadMs = 0;

  constructor(random: number, own: number, theirs: number) {
    const make = (): CoreNode =>
      new CoreNode(
        A,
        [A, B, C],
        { ...IN_USE, term: 5 },
        {
          group: 'g',
          random: () => random,
          timing: { leaderTimeoutMs: own, heartbeatMs: 100, requestTimeoutMs: 50 },
        },
      );
    this.#eager = make();
    this.#lazy = make();
    this.#theirs = theirs;
    this.both((host) => host.core.tick(0));
  }

  /** Processes any deadlines that fall before `step`, and then runs the step. */
  step(step: Step): void {
    const until = this.now + step.afterMs;
    for (let due = this.#due(); due <= until; due = this.#due()) {
      this.now = Math.max(this.now, due);
      this.both((host) => host.core.tick(this.now));
    }
    this.now = until;
    // The next step may be a reply that extends the lease. If the lazy core's deadline has passed, deliver
    // its deferred inputs first, so that the reply cannot hide an expired lease. CoalescedHeartbeats also
    // checks for expired leases before it handles a reply.
    if (this.state === 'LEADER' && this.#lazy.core.nextDeadline() <= until) this.#catchUp();
    if (step.does === 'beat') this.#beat(step.from, this.#term + step.terms);
    else if (step.does === 'answer') this.#answer(step.from, step.agoMs);
    else this.both(this.#inputOf(step));
  }

  /** Makes both cores the leader of the next term. */
  lead(): void {
    const former = this.#term;
    const term = former + 1;
    this.both((host) => host.core.receivedTransfer({ peer: leaderOf(B, former) }, this.now));
    const granted = { ...peer(B, { term, voteFor: A }), granted: true };
    this.both((host) => host.core.receivedVoteReply(B, granted, this.now));
  }

  get state(): string {
    return this.#lazy.self.state;
  }

  get #term(): number {
    return this.#lazy.self.term;
  }

  /**
   * Returns the eager core's next deadline. It is never earlier than the deadline that IdleGroups assumes for
   * the lazy core.
   */
  #due(): number {
    return this.#eager.core.nextDeadline();
  }

  #beat(from: From, term: number): void {
    const { now } = this;
    const input: Input = ({ core }) =>
      core.receivedBeat(beat(from, term, { leaderTimeoutMs: this.#theirs }), now);
    const { leader, self } = this.#lazy.core.peers;
    const isKnown = self.state === 'FOLLOWER' && leader?.ip === from && leader.term === self.term;
    if (isKnown && term === self.term) this.#defer(from, input);
    else this.both(input);
    if (isKnown && term === self.term)
      expect(this.#due()).toBeGreaterThanOrEqual(
        now + Math.max(this.#theirs, this.#eager.core.timing.leaderTimeoutMs),
      );
  }

  #answer(from: From, agoMs: number): void {
    if (this.state !== 'LEADER') return;
    const { now } = this;
    const term = this.#term;
    const sentAt = now + this.#aheadMs - agoMs;
    const acknowledgedAt = this.#lastAcknowledged.get(`${from} ${term}`);
    // Drop an out-of-order reply, as RemoteFollower.onReply does, so that neither core receives it.
    if (acknowledgedAt !== undefined && sentAt < acknowledgedAt) return;
    this.#lastAcknowledged.set(`${from} ${term}`, sentAt);
    const reply = { ...peer(from, { term }), requestTerm: term, sentAt };
    const input: Input = ({ core }) => core.receivedBeatReply(from, reply, now);
    if (acknowledgedAt === undefined) this.both(input);
    else this.#defer(from, input);
  }

  #inputOf(step: Exclude<Step, { does: 'beat' | 'answer' }>): Input {
    const { now } = this;
    const { from } = step;
    const term = this.#term;
    switch (step.does) {
      case 'vote': {
        const vote = {
          peer: candidate(from, term + step.terms),
          preVote: step.preVote,
          transfer: step.transfer,
        };
        return ({ core }) => core.receivedVote(step.preVote ? { ...vote, round: 1 } : vote, now);
      }
      case 'transfer':
        return ({ core }) => core.receivedTransfer({ peer: leaderOf(from, term) }, now);
      case 'tick':
        return ({ core }) => core.tick(now);
      case 'ask':
        return ({ core }) => core.getPeer(now, 1);
      case 'resign':
        return ({ core }) => core.resign(now);
      case 'voteReply': {
        const reply = { ...peer(from, { term, voteFor: A }), granted: step.granted };
        return ({ core }) => core.receivedVoteReply(from, reply, now);
      }
      case 'failed': {
        const error = new RaftError('OUT_OF_DATE', 'over', { term: term + step.terms });
        const request = { type: 'beat', ...beat(A, term) } as RaftRequest;
        return ({ core }) => core.requestFailed(from, request, error, now);
      }
      case 'gain':
        this.#aheadMs += step.ms;
        return ({ core }) => core.wallClockGained(step.ms);
    }
  }

  /**
   * Delivers a heartbeat or reply to the eager core, and defers it for the lazy core. The eager core must
   * produce no output.
   */
  #defer(from: From, input: Input): void {
    if (this.#deferred.has(from)) this.skipped++;
    input(this.#eager);
    expect(this.#eager.core.takeOutputs()).toEqual([]);
    this.#deferred.set(from, input);
  }

  /** Delivers the lazy core's deferred inputs, then checks that both cores react identically to `input`. */
  both(input: Input): void {
    this.#catchUp();
    expect(this.#observe(this.#lazy, input)).toEqual(this.#observe(this.#eager, input));
  }

  /**
   * Delivers the deferred inputs to the lazy core. Like a real host, this method delivers them in the order
   * of the member list, not in the order in which they arrived.
   */
  #catchUp(): void {
    for (const from of [B, C] as const) this.#deferred.get(from)?.(this.#lazy);
    this.#deferred.clear();
  }

  /** Passes `input` to a core, and returns the core's observable state. */
  #observe(host: CoreNode, input: Input): unknown {
    const { core, events, errors } = host;
    const reply = attempt(() => input(host));
    const outputs = [];
    for (let next = core.takeOutputs(); next.length > 0; next = core.takeOutputs()) {
      outputs.push(...next);
      for (const output of next) if (output.type === 'save') core.saved(output.state, this.now);
    }
    return {
      reply,
      outputs,
      events: [...events],
      errors: errors.map(({ code }) => code),
      due: core.nextDeadline(),
      leads: core.isLeader(this.now),
      own: core.getPeer(this.now),
      leader: core.peers.leader,
      lastLeader: core.peers.lastLeader,
      others: core.peers.allPeers().map((one) => one.snapshot()),
    };
  }
}

function attempt(call: () => unknown): unknown {
  try {
    return call();
  } catch (error) {
    if (!(error instanceof RaftError) || error.code === 'INTERNAL') throw error;
    return { code: error.code, message: error.message, term: error.term };
  }
}

const draws = fc.record({
  random: fc.double({ min: 0, max: 0.999, noNaN: true }),
  own: fc.constantFrom(L, 2 * L),
  theirs: fc.constantFrom(L / 2, L, 3 * L),
});

describe('when a host delivers only the latest message to a group', () => {
  test('the group behaves as if it had received every heartbeat', async () => {
    let skipped = 0;
    await fc.assert(
      fc.property(draws, stepsOf(beats), ({ random, own, theirs }, all) => {
        const pair = new Pair(random, own, theirs);
        for (const step of all) pair.step(step);
        skipped += pair.skipped;
      }),
      { seed: SEED, numRuns: sweepOr(500, 100) },
    );
    expect(skipped).toBeGreaterThan(sweepOr(100, 20));
  });

  test('the leader behaves as if it had received every heartbeat reply', async () => {
    let skipped = 0;
    await fc.assert(
      fc.property(draws, stepsOf(answers), ({ random, own, theirs }, all) => {
        const pair = new Pair(random, own, theirs);
        for (const step of all) {
          if (pair.state === 'FOLLOWER') pair.lead();
          pair.step({ ...step, afterMs: step.afterMs / 3 });
        }
        skipped += pair.skipped;
      }),
      { seed: SEED, numRuns: sweepOr(500, 100) },
    );
    expect(skipped).toBeGreaterThan(sweepOr(100, 20));
  });
});
