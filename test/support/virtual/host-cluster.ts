import type { Clock, GroupStore, Member, RaftError, RaftRequest, StoredState } from 'raftbeat';
import { type RaftGroup, RaftHost, type RaftHostOptions } from 'raftbeat/host';
import { afterEach, expect } from 'vitest';
import type { ErrorReply } from '../../../src/core/errors.ts';
import type { Beats, GroupRequest, GroupRequests } from '../../../src/core/messages.ts';
import type { BeatsReply, GroupReplies } from '../../../src/wire/replies.ts';
import { A, B, C, IN_USE, L, TIMING } from '../constants.ts';
import { forbidUnhandledRejections } from '../promises.ts';
import { Network, type Sent, TestTransport } from './network.ts';
import { HangingSaves } from './store.ts';
import { type VirtualProcess, World } from './time.ts';

/** A `GroupStore` that a test can make fail or hang. */
export class TestGroupStore extends HangingSaves implements GroupStore {
  readonly durable = false;
  /** The saved state of each group. */
  readonly states = new Map<string, StoredState>();
  /** Every requested write, including those that failed. */
  readonly writes: ReadonlyMap<string, StoredState>[] = [];
  openFault: unknown = null;
  saveFault: unknown = null;
  /** Whether `save` throws `saveFault` synchronously instead of rejecting with it. */
  throws = false;
  isOpen = false;
  closes = 0;

  async open(): Promise<ReadonlyMap<string, StoredState>> {
    if (this.openFault !== null) throw this.openFault;
    this.isOpen = true;
    return new Map(this.states);
  }

  save(states: ReadonlyMap<string, StoredState>): Promise<void> {
    this.writes.push(states);
    if (this.saveFault !== null && this.throws) throw this.saveFault;
    if (this.saveFault !== null) return Promise.reject(this.saveFault);
    return this.whenReleased(() => {
      for (const [group, state] of states) this.states.set(group, state);
    });
  }

  async close(): Promise<void> {
    this.closes++;
    this.isOpen = false;
  }
}

/** A host and its test doubles. */
export interface Site {
  readonly ip: string;
  readonly raft: RaftHost;
  readonly process: VirtualProcess;
  readonly store: TestGroupStore;
  readonly transport: TestTransport;
  /** The events of the host's groups, in order, formatted like `g1 makeLeader b:1 2`. */
  readonly events: string[];
  readonly errors: RaftError[];
}

export interface HostClusterOptions extends Partial<RaftHostOptions> {
  /** How many groups each host has from the start. @default 12 */
  readonly groups?: number;
  /** Whether the stores start empty, rather than initialized at term 0. @default false */
  readonly empty?: boolean;
}

/** Returns `count` group names: `g0`, `g1` and so on. */
export function namesOf(count: number): readonly string[] {
  return Array.from({ length: count }, (_, at) => `g${at}`);
}

/**
 * Collects the messages that a host sent during the current test before it had saved the state that they
 * contain.
 */
const tooEarly: string[] = [];

/**
 * Makes each test in the file fail if a host sends state that it has not yet saved (protocol rule D4), or if
 * a rejection goes unhandled.
 */
export function checkHosts(): void {
  forbidUnhandledRejections();
  afterEach(() => expect(tooEarly.splice(0)).toEqual([]));
}

/**
 * A cluster of hosts on virtual time. It checks that each outbound message contains only state that the
 * sender has saved (protocol rule D4).
 */
export class HostCluster {
  readonly world = new World();
  readonly network = new Network(this.world);
  readonly sites: readonly Site[];
  readonly names: readonly string[];

  constructor(members: readonly (string | Member)[] = [A, B, C], options: HostClusterOptions = {}) {
    const { groups = 12, empty = false, ...rest } = options;
    this.names = namesOf(groups);
    const ips = members.map((member) => (typeof member === 'string' ? member : member.ip));
    this.sites = ips.map((ip) => this.#site(ip, { members, ...rest }));
    for (const { raft, store } of this.sites) {
      for (const name of this.names) {
        raft.group(name);
        if (!empty) store.states.set(name, IN_USE);
      }
    }
    this.network.onLeaving = (ip, request, reply) => this.#audit(this.site(ip).store, request, reply);
  }

  get now(): number {
    return this.world.now;
  }

  site(ip: string): Site {
    const site = this.sites.find((known) => known.ip === ip);
    if (site === undefined) throw new Error(`no host ${ip}`);
    return site;
  }

  /** Returns the group called `name` on the host whose id is `ip`. */
  group(ip: string, name: string = 'g0'): RaftGroup {
    return this.site(ip).raft.group(name);
  }

  async start(): Promise<void> {
    await Promise.all(this.sites.map(({ raft }) => raft.start()));
  }

  advance(ms: number): Promise<void> {
    return this.world.advance(ms);
  }

  /** Advances time until the predicate `holds` returns true, and returns the elapsed time. */
  async until(holds: () => boolean, ms: number = 5 * L): Promise<number> {
    const start = this.now;
    if (!(await this.world.until(holds, ms))) throw new Error(`not within ${ms} ms: ${holds}`);
    return this.now - start;
  }

  /** Starts all hosts, and waits until all of them know the leader of each group. */
  async elect(): Promise<void> {
    await this.start();
    await this.until(() => this.isLed());
  }

  /** Whether every host in `sites` knows the leader of every group. */
  isLed(sites: readonly Site[] = this.sites): boolean {
    return sites.every(({ raft }) => raft.groups.every(({ leader }) => leader !== null));
  }

  /** Elects a leader for every group, then waits until leadership is balanced across the hosts. */
  async spread(): Promise<void> {
    await this.elect();
    await this.until(() => this.isLed() && this.isEven(), 20 * L);
    await this.advance(2 * L);
  }

  /**
   * Whether leadership is balanced: every group is led by a host in `sites`, and the numbers of groups that
   * these hosts lead differ by at most one.
   */
  isEven(sites: readonly Site[] = this.sites): boolean {
    const counts = sites.map(({ raft }) => leads(raft).length);
    const total = counts.reduce((sum, count) => sum + count, 0);
    return total === this.names.length && Math.max(...counts) - Math.min(...counts) <= 1;
  }

  /** Returns the ids of the hosts that claim to lead the given group. */
  leadersOf(name: string): readonly string[] {
    return this.sites.filter(({ raft }) => raft.group(name).isLeader()).map(({ ip }) => ip);
  }

  /** Returns the host that leads the given group, along with the other hosts. */
  rolesOf(name: string): { readonly leader: Site; readonly others: readonly [Site, Site, ...Site[]] } {
    const [ip] = this.leadersOf(name);
    if (ip === undefined) throw new Error(`group ${name} has no leader`);
    const others = this.sites.filter((site) => site.ip !== ip);
    return { leader: this.site(ip), others: others as unknown as readonly [Site, Site, ...Site[]] };
  }

  /** Stops a host, advancing virtual time until the shutdown completes. */
  async stop({ raft }: Site): Promise<void> {
    await this.world.settle(raft.stop(), 5 * L);
  }

  /** Sends `request` to the given group on the given host, and returns the reply. */
  async ask(ip: string, name: string, request: GroupRequest): Promise<unknown> {
    const reply = await this.network.receive(ip, { type: 'groups', requests: [{ group: name, request }] });
    return (reply as GroupReplies).replies[0];
  }

  /** Returns the requests of the given type that were sent by `from`. */
  sent(from: string, type: RaftRequest['type']): readonly Sent[] {
    return this.network.sent.filter((sent) => sent.from === from && sent.request.type === type);
  }

  #site(ip: string, options: Partial<RaftHostOptions>): Site {
    const process = this.world.host();
    const store = new TestGroupStore();
    const transport = new TestTransport(this.network, process);
    let draws = ip.charCodeAt(0);
    // This stand-in for `Math.random` is seeded from the host's `ip`, so each host draws a different process
    // id. The values are small, so they barely affect timing. The last term keeps a restart from repeating an id.
    const random = (): number => ((draws++ * 7_919) % 97) / 1_000 + draws * 2 ** -40;
    const clock: Clock = process;
    const raft = new RaftHost({ ...TIMING, ip, store, transport, clock, random, ...options });
    const site: Site = { ip, raft, process, store, transport, events: [], errors: [] };
    listen(site);
    return site;
  }

  #audit(store: TestGroupStore, request: RaftRequest, reply: unknown): void {
    const revealed = reply === undefined ? revealedByRequest(request) : revealedByReply(request, reply);
    for (const { group, term, voteFor, promisedMs = 0 } of revealed) {
      const saved = store.states.get(group) ?? IN_USE;
      const isSaved =
        saved.term > term || (saved.term === term && (voteFor ?? saved.voteFor) === saved.voteFor);
      if (isSaved && saved.promisedMs >= promisedMs) continue;
      const state = JSON.stringify(saved);
      tooEarly.push(`${request.type} of ${group}: term ${term}, vote ${voteFor}, with ${state} in the store`);
    }
  }
}

/**
 * The state that a message reveals about its sender. The sender must have saved this state before it sends
 * the message.
 */
interface RevealedState {
  readonly group: string;
  readonly term: number;
  /** Undefined if the message does not reveal a vote. */
  readonly voteFor?: string | null;
  readonly promisedMs?: number;
}

function revealedByRequest(request: RaftRequest): readonly RevealedState[] {
  if (request.type === 'beats') return request.led;
  if (request.type !== 'groups') return [];
  return request.requests.flatMap(({ group, request: inner }) => {
    if (inner.type !== 'vote') return [];
    const { term, voteFor } = inner.peer;
    return inner.preVote === true ? [{ group, term: term - 1 }] : [{ group, term, voteFor }];
  });
}

function revealedByReply(request: RaftRequest, reply: unknown): readonly RevealedState[] {
  if ((reply as ErrorReply).code !== undefined) return [];
  if (request.type === 'beats') return revealedByHeartbeatReply(request, reply as BeatsReply);
  return request.type === 'groups' ? revealedByVotes(request, reply as GroupReplies) : [];
}

function revealedByHeartbeatReply(
  { led, version, leaderTimeoutMs }: Beats,
  reply: BeatsReply,
): readonly RevealedState[] {
  if (reply.version !== version) return [];
  const refused = new Set(reply.refused.map(({ group }) => group));
  const taken = led.filter(({ group }) => !refused.has(group));
  return taken.map(({ group, term }) => ({ group, term, promisedMs: Math.max(leaderTimeoutMs, L) }));
}

function revealedByVotes({ requests }: GroupRequests, { replies }: GroupReplies): readonly RevealedState[] {
  return requests.flatMap(({ group, request }, at) => {
    const reply = replies[at];
    if (request.type !== 'vote' || reply === undefined || !('voteFor' in reply)) return [];
    return [{ group, term: reply.term, voteFor: reply.voteFor }];
  });
}

function listen({ raft, events, errors }: Site): void {
  raft.on(
    'makeLeader',
    ({ name }, { leader, term }) => void events.push(`${name} makeLeader ${leader.ip} ${term}`),
  );
  raft.on(
    'leaderLost',
    ({ name }, { leader, term }) => void events.push(`${name} leaderLost ${leader.ip} ${term}`),
  );
  raft.on('error', (error) => void errors.push(error));
}

/** Returns the names of the groups that the given host leads. */
export function leads(raft: RaftHost): readonly string[] {
  return raft.groups.filter((group) => group.isLeader()).map(({ name }) => name);
}
