// Drives a RaftPeerSet without a core, through its public methods alone.
import * as fc from 'fast-check';
import { type PeerSnapshot, RaftPeerSet, type RulesName } from 'raftbeat';
import { expect, test } from 'vitest';
import { peer } from '../../support/core/cluster.ts';
import { leaderOf } from '../../support/core/helpers.ts';
import { sweepOr } from '../../support/sweeps.ts';

const LOCAL = 'web-1';
const MEMBERS = [LOCAL, 'web-2', 'web-3'];

/** Each step uses the fields that it needs. Naming a leader and delivering replies are the most frequent. */
const STEP = fc.record({
  call: fc.oneof(
    fc.constant('makeLeader' as const),
    fc.constantFrom('fetchFailed' as const, 'receivedPeer', 'win'),
    fc.constantFrom('assignLeader' as const, 'update', 'campaign', 'adopt', 'reset', 'changePeers'),
  ),
  ip: fc.constantFrom(...MEMBERS, ...MEMBERS.map((ip) => ip.toUpperCase())),
  term: fc.integer({ min: 0, max: 4 }),
});
type Step = typeof STEP extends fc.Arbitrary<infer Value> ? Value : never;

class Program {
  readonly #rules: RulesName;
  readonly #peers: RaftPeerSet;
  /** The members whose state has been requested, and which have not replied yet. */
  readonly #asked = new Set<string>();
  readonly #announcements: PeerSnapshot[] = [];
  readonly #errors: Error[] = [];
  /** The leader according to the events. */
  #announced: PeerSnapshot | null = null;
  /** The local role according to the events. */
  #role = 'FOLLOWER';

  constructor(rules: RulesName) {
    this.#rules = rules;
    this.#peers = new RaftPeerSet({ local: LOCAL, members: MEMBERS, rules });
    // A failed assertion in a listener arrives here.
    this.#peers.on('error', (error) => this.#errors.push(error));
    this.#peers.on('stateChange', ({ from, to }) => {
      expect(from).toBe(this.#role);
      this.#role = to;
    });
    this.#peers.on('leaderLost', ({ leader }) => {
      expect(leader).toEqual(this.#announced);
      this.#announced = null;
    });
    this.#peers.on('makeLeader', ({ leader }) => {
      expect(this.#announced).toBeNull();
      this.#announced = leader;
      this.#announcements.push(leader);
    });
  }

  run(step: Step): void {
    const peers = this.#peers;
    this.#call(step);
    expect(this.#errors).toEqual([]);
    expect(this.#role).toBe(peers.self.state);
    expect(this.#announced?.ip).toBe(peers.leader?.ip);
    const leading = MEMBERS.filter((ip) => peers.isLeader(ip.toUpperCase()));
    expect(leading).toEqual(this.#announced === null ? [] : [this.#announced.ip]);
  }

  #call({ call, ip, term }: Step): void {
    const peers = this.#peers;
    if (call === 'makeLeader') this.#makeLeader(ip, term);
    if (call === 'win') this.#win();
    if (call === 'assignLeader' && ip.toLowerCase() !== LOCAL) peers.get(ip)!.state = 'LEADER';
    if (call === 'update') peers.update(peer(ip, { term }));
    if (call === 'campaign') peers.campaign();
    if (call === 'adopt') peers.adopt(peers.self.term + 1);
    if (call === 'reset') peers.reset();
    if (call === 'changePeers') peers.changePeers([...MEMBERS].reverse());
    if (call === 'fetchFailed' && this.#asked.delete(ip.toLowerCase())) peers.fetchFailed(ip);
    if (call === 'receivedPeer' && this.#asked.delete(ip.toLowerCase()))
      peers.receivedPeer(ip, peer(ip, { term }));
  }

  #makeLeader(spelling: string, term: number): void {
    const peers = this.#peers;
    const ip = spelling.toLowerCase();
    const before = peers.leader;
    const isChange = before?.ip !== ip || (this.#rules === 'raftbeat' && before.term !== term);
    this.#announcements.length = 0;

    for (let call = 0; call < 2; call++) peers.makeLeader(leaderOf(spelling, term));

    expect(this.#announcements).toMatchObject(isChange ? [{ ip, state: 'LEADER', term }] : []);
    expect(peers.get(ip)).toMatchObject({ ip, state: 'LEADER', term });
    expect(peers.self.state === 'LEADER').toBe(ip === LOCAL);
    for (const output of peers.takeOutputs()) {
      if (output.type !== 'fetchPeer') throw new Error(`unexpected output ${output.type}`);
      expect([LOCAL, ip, ...this.#asked]).not.toContain(output.from);
      this.#asked.add(output.from);
    }
    if (isChange)
      expect(this.#leaders().filter((other) => !this.#asked.has(other) && other !== ip)).toEqual([]);
  }

  #win(): void {
    const peers = this.#peers;
    peers.campaign();
    peers.decideLeader(peers.self);
    peers.decideLeader(peer('WEB-2', { term: peers.self.term, voteFor: 'WEB-1' }));
    peers.announceLeader();
    expect(this.#announced).toMatchObject({ ip: LOCAL, state: 'LEADER', term: peers.self.term });
    if (this.#rules === 'raftbeat') expect(this.#leaders()).toEqual([LOCAL]);
  }

  #leaders(): string[] {
    return this.#peers.allPeers().flatMap(({ ip, state }) => (state === 'LEADER' ? ip : []));
  }
}

test.each(['raftbeat', 'nacos'] as const)(
  'under the %s rules, a peer set announces each leader once, and asks every former leader for its state',
  async (rules) => {
    const property = fc.property(fc.array(STEP, { maxLength: 30, size: 'max' }), (steps) => {
      const program = new Program(rules);
      for (const step of steps) program.run(step);
    });
    await fc.assert(property, { seed: 1, numRuns: sweepOr(3_000, 100) });
  },
);
