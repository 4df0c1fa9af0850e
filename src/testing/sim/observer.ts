import type { Beats, RaftRequest, VoteReply } from '../../core/messages.js';
import type { PeerSnapshot } from '../../core/peer.js';
import type { BeatsReply, GroupReplies, RaftReply } from '../../wire/replies.js';
import { BeatLists } from './beat-lists.js';
import { rounded } from './faults.js';
import { Ledger } from './ledger.js';
import type { Arrival, Wiretap } from './network.js';
import { Quorums } from './quorums.js';
import type { Part, Process, Scene } from './scene.js';
import { Watch } from './watch.js';

interface PartRequest {
  readonly group: string;
  readonly request: RaftRequest;
}

/** Feeds every message and disk write to the invariant checkers. */
export class Observer implements Wiretap {
  /** All committed data; null without a registry. */
  readonly ledger: Ledger | null;
  readonly quorums: Quorums;
  /** One for each cluster. */
  readonly watches: readonly Watch[];
  readonly #scene: Scene;
  readonly #beatLists: BeatLists;

  constructor(scene: Scene) {
    const { places, registry } = scene.options;
    this.#scene = scene;
    this.ledger =
      registry === null ? null : new Ledger(scene.report, scene.firstVoters, places[0]?.stored?.data);
    this.quorums = new Quorums(scene, this.ledger);
    this.watches = scene.groups.map((group) => new Watch(group, scene));
    this.#beatLists = new BeatLists(scene.report);
    for (const { ballots } of this.watches)
      for (const { stored } of places) ballots.existed(stored?.term ?? 0);
    for (const place of scene.places) {
      const { ip, disk } = place;
      disk.onDurable = (group, former, saved, changes = {}) => {
        this.watch(group).saved(ip, former, saved);
        if (this.quorums.remembers(place)) place.isWiped = false;
        const { data } = disk;
        if (saved.learner !== undefined || data === null) return;
        // Once a learner is promoted, everything that it holds counts toward the quorum.
        const isPromoted = former?.learner !== undefined;
        this.ledger?.durable(ip, isPromoted ? { base: data.copyBase(), append: data.tail } : changes);
      };
      disk.onWrite = () => scene.onTrigger(place, 'saves', scene.groups[0] ?? '');
    }
  }

  // ---- Wiretap

  leaves(from: Process, to: string, request: RaftRequest): void {
    this.#trace(from.name, 'sends', to, request);
    if (request.type === 'beats') this.#seeBeats(from, request);
    else
      for (const one of partsOf(request)) this.watch(one.group).sends(partOf(from, one.group), one.request);
  }

  arrives(at: Process, request: RaftRequest, arrival: Arrival): (() => void) | null {
    this.#trace(at.name, 'gets', '', request);
    if (request.type === 'member') this.quorums.onChangeRequested();
    if (at.groupHost !== null) {
      const open = [...at.parts.values()].filter(({ isOpen }) => isOpen);
      arrival.told = new Map(open.map(({ group }) => [group, this.watch(group).records.toldBy(at.name)]));
    }
    if (request.type === 'beats')
      for (const part of this.#listed(at, request))
        this.watch(part.group).promises.waits(part.ip, request.ip, arrival);
    const checks = partsOf(request).flatMap(({ group, request: one }) => {
      const part = at.parts.get(group);
      return (part && this.watch(group).gets(part, one)) ?? [];
    });
    if (checks.length === 0) return null;
    return () => {
      if (at.host.isAlive) for (const check of checks) check();
    };
  }

  answers(from: Process, request: RaftRequest, reply: RaftReply, arrival: Arrival): void {
    this.#trace(from.name, 'answers', request.type, reply);
    if (from.isStray) return;
    if (request.type === 'beats') {
      for (const { group } of this.#listed(from, request)) this.watch(group).promises.waitsNoMore(arrival);
      if ('refused' in reply) this.#seeAcceptance(from, request, reply as BeatsReply, arrival);
    }
    const parts = partsOf(request);
    for (const [at, answer] of repliesOf(reply).entries()) {
      const { group, request: one } = parts[at] as PartRequest;
      if ('voteFor' in answer) this.watch(group).answers(partOf(from, group), one, answer, arrival);
      else if ('code' in answer && answer.code === 'INTERNAL')
        this.#scene.report('ERROR', from.ip, answer.message);
    }
  }

  answered(by: string, to: Process, request: RaftRequest, reply: RaftReply): void {
    this.#trace(to.name, 'gets a reply from', by, reply);
    if ('code' in reply) return;
    for (const [at, one] of partsOf(request).entries()) {
      const answer = repliesOf(reply)[at] as RaftReply;
      if (one.request.type === 'vote' && !('code' in answer))
        this.watch(one.group).ballots.answered(partOf(to, one.group), by, answer as VoteReply);
    }
  }

  disconnected({ ip, name }: Process, other: string, arrival: Arrival): void {
    this.#scene.timeline.add(name, `loses its connection to ${other}`);
    for (const watch of this.watches) watch.promises.released(ip, other, arrival);
  }

  /** Returns the process's participants in the groups that a heartbeat covers. */
  #listed({ parts }: Process, beats: Beats): readonly Part[] {
    const list = this.#beatLists.of(beats);
    return [...parts.values()].filter(({ group }) => list.has(group));
  }

  #seeBeats(from: Process, beats: Beats): void {
    for (const [group, term] of this.#beatLists.sent(beats)) {
      const part = partOf(from, group);
      this.watch(group).beats(part, { term, voteFor: from.ip });
      const { state, term: own } = part.peer;
      if (state !== 'LEADER' || own !== term)
        this.#scene.report(
          'S2',
          from.name,
          `sends a heartbeat for ${group} in term ${term}, but is ${state} in term ${own}`,
        );
    }
  }

  /** A reply to a coalesced heartbeat acknowledges every group that it does not explicitly reject. */
  #seeAcceptance(from: Process, beats: Beats, reply: BeatsReply, arrival: Arrival): void {
    if (reply.version !== beats.version) return;
    const refused = new Set(reply.refused.map(({ group }) => group));
    for (const [group, term] of this.#beatLists.of(beats)) {
      if (refused.has(group)) continue;
      if (arrival.told?.has(group)) this.watch(group).accepts(partOf(from, group), beats, term, arrival);
      else this.#scene.report('S3', from.name, `accepts a heartbeat for ${group}, which it has not joined`);
    }
  }

  /** Called after each event loop task. */
  worked({ mirror, disk, host, isEnding }: Process): void {
    this.look();
    // After a stall, the end of a save may still be among the queued callbacks.
    const isIdle = !disk.isWriting && !host.isStalled && !host.hasUnreadMail;
    if (isIdle && !isEnding) mirror?.compare();
  }

  /** S2: at most one node claims leadership at a time. */
  look(): void {
    for (const watch of this.watches) this.#lookAt(watch);
  }

  #lookAt(watch: Watch): void {
    const { group } = watch;
    const { places, clones, options } = this.#scene;
    let claims = 0;
    for (const { process } of places) if (process?.parts.get(group)?.peer.state === 'LEADER') claims++;
    if (claims === 0 || (claims < 2 && !options.asksAlways)) return;
    const leaders: Part[] = [];
    for (const process of [...places.map((place) => place.process), ...clones]) {
      const part = process?.host.isSuspended ? undefined : process?.parts.get(group);
      if (part !== undefined && watch.leads(part)) leaders.push(part);
    }
    if (leaders.length < 2) return;
    const all = leaders.map(({ name, peer }) => `${name} in term ${peer.term}`).join(' and ');
    watch.report('S2', leaders[0]?.ip ?? '', `${all} lead at the same time`);
  }

  watch(group: string): Watch {
    const watch = this.watches.find((known) => known.group === group);
    if (watch === undefined) throw new Error(`unknown group ${group}`);
    return watch;
  }

  /** Maps `choice`, in [0, 1), to one of the groups. */
  watchOf(choice: number): Watch {
    return this.watches[Math.floor(choice * this.watches.length)] as Watch;
  }

  #trace(who: string, what: string, whom: string, message: object): void {
    const { timeline, scheduler, options } = this.#scene;
    timeline.mix(what.length * 31 + termOf(message));
    timeline.mix(scheduler.now * 1_000);
    if (options.traces) timeline.add(who, `${what} ${whom}${whom === '' ? '' : ': '}${show(message)}`);
  }
}

function partOf({ name, parts }: Process, group: string): Part {
  const part = parts.get(group);
  if (part === undefined) throw new Error(`${name} has not joined group ${group}`);
  return part;
}

function partsOf(request: RaftRequest): readonly PartRequest[] {
  return request.type === 'groups' ? request.requests : [{ group: '', request }];
}

function repliesOf(reply: RaftReply): readonly RaftReply[] {
  return 'replies' in reply ? (reply as GroupReplies).replies : [reply];
}

function termOf(message: object): number {
  const { term, peer } = message as { term?: number; peer?: PeerSnapshot };
  return term ?? peer?.term ?? 0;
}

function show(message: object): string {
  const isShown = (name: string): boolean => !['datums', 'revision', 'peers'].includes(name);
  return JSON.stringify(message, (name, value) => (isShown(name) ? rounded(name, value) : undefined));
}
