import { RaftError, textOf } from '../../core/errors.js';
import type { Beats } from '../../core/messages.js';
import { isSameIp, keyOf } from '../../core/spelling.js';
import { decodeBeatsReply } from '../../wire/groups.js';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.js';
import type { RunningHost, Seat } from '../group-replica.js';
import { FollowerHost } from './remote-follower.js';
import { LeaderHost } from './remote-leader.js';

/** How many groups may handle a beat before other waiting messages are read. With fewer, answers are too late. */
const MAX_AT_ONCE = 2_000;

/** How many changes of the list to keep for a host that does not answer, besides one for each group that is led here. */
const SPARE_CHANGES = 100_000;

/** To repeat more changes than these in another beat costs more than to wait for a round trip. */
const MANY_CHANGES = 50;

/** After so many failed beats in a row a host counts as gone. Single ones also fail on the way to a host that an election needs. */
const GONE_AFTER = 3;

/**
 * Sends and receives the beats of all groups between hosts. One message stands for the beats of all groups that its sender
 * leads, and one answer for all of theirs, so that quiet groups cost nothing. A core only gets the newest of them, when it has
 * another input or its deadline comes.
 *
 * Skipping the others changes nothing: a beat or an answer of the same term only moves deadlines, and the last one moves them
 * furthest. This holds as long as the core has accepted such a beat before, and had no other input since. After another input
 * the group gets each beat by itself, until its core has accepted one again.
 */
export class HostBeats {
  /** The groups that this host leads, in the order of their `ledVersion`. */
  readonly led: Set<Seat> = new Set();
  readonly followers: readonly FollowerHost[];
  readonly #leaders: ReadonlyMap<string, LeaderHost>;
  readonly #host: RunningHost;
  /** Distinguishes this process from others with the same ip. */
  readonly #process: number;
  /** The version of the list of led groups: it rises with each change. */
  #version = 0;
  #news = 0;
  #isFlushing = false;

  constructor(host: RunningHost, others: readonly string[]) {
    this.#host = host;
    this.#process = Math.floor(host.options.random() * 2 ** 48);
    this.followers = others.map((ip) => new FollowerHost(ip));
    this.#leaders = new Map(others.map((ip) => [keyOf(ip), new LeaderHost(ip)]));
  }

  /** Passes the newest beats and answers to a core. An assertion fails if it refuses what it accepted before. */
  tell(seat: Seat): void {
    try {
      this.#tell(seat);
    } catch (cause) {
      const message = `a bug: ${seat.name} refuses what it follows, or leads: ${textOf(cause)}`;
      this.#host.fail(new RaftError('INTERNAL', message, { cause }));
    }
  }

  #tell(seat: Seat): void {
    const { core, follows, toldUpTo } = seat;
    if (follows !== null) {
      if (follows.news > toldUpTo) core.receivedBeat(follows.beatOf(seat.name), follows.beatAt);
    } else if (seat.ledVersion > 0) {
      // The lease of a group that rests has had no gap, or it would have been woken. Its core must not find one between two distant answers.
      if (seat.isResting && toldUpTo < this.#news)
        for (const { ip, sentAt, answeredAt } of this.followers)
          core.state.lease.acknowledged(ip, sentAt, answeredAt);
      for (const follower of this.followers) {
        if (follower.news <= toldUpTo || follower.apart.has(seat)) continue;
        core.receivedBeatReply(follower.ip, follower.replyOf(core.peers.self.term), follower.answeredAt);
      }
    }
    seat.toldUpTo = this.#news;
  }

  /** Whether `ip` has failed to answer several beats. A host that leads nothing sends none, and does not know. */
  isGone(ip: string): boolean {
    return this.led.size > 0 && this.followers.some((host) => host.ip === ip && host.failures >= GONE_AFTER);
  }

  get isAnyGone(): boolean {
    return this.followers.some(({ ip }) => this.isGone(ip));
  }

  /** Updates which host the group follows, or whether it leads, after an input of its core. */
  changed(seat: Seat): void {
    const { self } = seat.core.peers;
    if (seat.follows !== null && !isFollowing(seat, seat.follows)) {
      seat.follows.apart.add(seat.name);
      seat.follows = null;
    }
    if (seat.ledVersion > 0 && self.state !== 'LEADER') this.unlead(seat);
  }

  /**
   * The core was elected: its first beat goes out at the end of this turn. Each beat repeats all changes that its receiver has not
   * acknowledged, and after a crash those are thousands. So a silent host gets only the regular beats, and a busy one first has to answer.
   */
  lead(seat: Seat): void {
    if (seat.ledVersion > 0 || seat.core.peers.self.state !== 'LEADER') return;
    // A host that leads nothing sends no beats, and so does not know who is silent.
    if (this.led.size === 0) for (const follower of this.followers) follower.failures = 0;
    this.led.add(seat);
    seat.ledVersion = this.#changeList(seat);
    for (const { apart } of this.followers) apart.add(seat);
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    queueMicrotask(() => {
      this.#isFlushing = false;
      this.beat(this.followers.filter(({ failures, awaited }) => failures === 0 && !isLong(awaited)));
    });
  }

  unlead(seat: Seat): void {
    this.led.delete(seat);
    seat.ledVersion = 0;
    this.#changeList(seat);
    for (const { apart } of this.followers) apart.delete(seat);
  }

  #changeList({ name }: Seat): number {
    this.#version++;
    for (const follower of this.followers) follower.changed(name, this.#version);
    return this.#version;
  }

  drop(seat: Seat): void {
    if (seat.ledVersion > 0) this.unlead(seat);
    seat.follows?.apart.add(seat.name);
    seat.follows = null;
  }

  beat(to: readonly FollowerHost[] = this.followers): void {
    const now = this.#host.now();
    this.#host.endLeases(now);
    if (this.led.size === 0) return;
    for (const follower of to) {
      follower.isAskedAgain = false;
      if (follower.lacks > this.led.size + SPARE_CHANGES) this.#copyAnew(follower);
      this.#beatTo(follower, now);
    }
  }

  /**
   * Handles the beats of another host.
   *
   * @throws RaftError `UNKNOWN_PEER`, `DUPLICATE_PEER`
   */
  async received(beats: Beats): Promise<BeatsReply> {
    const leader = this.#leaderOf(beats.ip);
    // Read the clock before this beat gets its number: a clock that jumped passes all numbered beats on to the cores.
    const now = this.#host.now();
    const isCurrent = leader.take(beats, (group) => this.#leave(leader, group));
    // While groups are saved, the list may get another version. This answer is about the version that these beats have.
    const { version } = leader;
    let refused: readonly RefusedBeat[] = [];
    if (isCurrent) {
      this.#news++;
      leader.accepted(beats, now, this.#news);
      refused = await this.#handInAll(leader);
    }
    return { process: this.#process, sentAt: beats.sentAt, version, refused };
  }

  #leaderOf(ip: string): LeaderHost {
    const leader = this.#leaders.get(keyOf(ip));
    if (leader !== undefined) return leader;
    if (isSameIp(ip, this.#host.options.ip))
      throw new RaftError('DUPLICATE_PEER', `another process uses the ip of this host: ${ip}`, { ip });
    throw new RaftError('UNKNOWN_PEER', `can not find peer: ${ip}`, { ip });
  }

  /** Beats no longer stand for `group`, except those that have already arrived. */
  #leave(leader: LeaderHost, group: string): void {
    const seat = this.#host.seats.get(group);
    if (seat?.follows !== leader) return;
    this.tell(seat);
    this.#host.wake(seat);
    seat.follows = null;
  }

  /** Passes a beat to each group that does not follow yet. Returns those that refuse it. */
  async #handInAll(leader: LeaderHost): Promise<readonly RefusedBeat[]> {
    const refused: RefusedBeat[] = [];
    const handedIn: (Promise<void> | null)[] = [];
    // Changes of this set during the loop count, too, because the newest list is in force.
    for (const group of leader.apart) {
      handedIn.push(this.#handIn(leader, group, refused));
      if (handedIn.length % MAX_AT_ONCE === 0)
        await new Promise<void>((resolve) => this.#host.options.clock.afterMail(resolve));
    }
    await Promise.all(handedIn);
    return refused;
  }

  /** Hands a beat to the core of a group that does not follow yet. */
  #handIn(leader: LeaderHost, group: string, refused: RefusedBeat[]): Promise<void> | null {
    const seat = this.#host.seats.get(group);
    // A list can name many groups that are unknown here, and an error for each would cost more than everything else.
    if (seat === undefined || seat.isSaving) {
      refused.push({ group, code: seat === undefined ? 'UNKNOWN_GROUP' : 'BUSY' });
      return null;
    }
    const beat = leader.beatOf(group);
    return seat
      .submit((core, now) => core.receivedBeat(beat, now))
      .then(
        () => this.#join(leader, seat),
        ({ code, term }: RaftError) =>
          void refused.push(term === undefined ? { group, code } : { group, code, term }),
      );
  }

  /** The core has accepted a beat, so the next ones stand for this group, too. */
  #join(leader: LeaderHost, seat: Seat): void {
    // The host may have left it during the save.
    if (this.#host.seats.get(seat.name) !== seat) return;
    if (!isFollowing(seat, leader) || !leader.apart.delete(seat.name)) return;
    seat.follows = leader;
  }

  /** @param now the time at which expired leases were ended; the clock is not read again before the beat is sent */
  #beatTo(follower: FollowerHost, now: number): void {
    const { aheadMs, requests, options } = this.#host;
    const { ip, timing } = options;
    const { leaderTimeoutMs } = timing;
    const sentAt = now + aheadMs;
    const { copies } = follower;
    const newest = this.#version;
    const changes = follower.changes(newest, this.#termOf);
    // The number of the process also says which copy of the list this is about: the other host forgets any former one.
    const beats: Beats = { ip, process: this.#process + copies, leaderTimeoutMs, sentAt, ...changes };
    follower.awaited = beats;
    const failed = (): void => {
      if (follower.awaited === beats) follower.awaited = null;
      follower.failed();
    };
    const answered = (raw: unknown): void => {
      if (follower.awaited === beats) follower.awaited = null;
      const reply = replyTo(beats, raw);
      if (reply === null) failed();
      else if (follower.copies === copies) this.#answered(follower, beats, reply, beats.version < newest);
    };
    requests.begin([follower.ip], { type: 'beats', ...beats }, answered, failed);
  }

  /** The term in which a group is led here, or null. */
  readonly #termOf = (group: string): number | null => {
    const seat = this.#host.seats.get(group);
    return seat !== undefined && seat.ledVersion > 0 ? seat.core.peers.self.term : null;
  };

  /** @param isPart whether more of the list will follow */
  #answered(follower: FollowerHost, sent: Beats, reply: BeatsReply, isPart: boolean): void {
    const now = this.#host.now();
    this.#host.endLeases(now);
    const { version } = follower;
    const counts = follower.answered(reply, sent.version, now);
    if (follower.version < version) this.#copyAnew(follower);
    else if (counts) {
      this.#accepted(follower, sent, reply, now);
      // Only the first answer to a part asks for the next one; the same part may be in later beats, too.
      const hasMore = isPart && follower.version > version;
      const heldUp = isLong(sent) && follower.awaited === null && follower.lacks > 0;
      if (hasMore || heldUp) this.#beatTo(follower, now);
      return;
    }
    if (reply.version === sent.version || follower.isAskedAgain) return;
    follower.isAskedAgain = true;
    this.#beatTo(follower, now);
  }

  /** Sends the whole list to a host again. Until a group is on its copy, its answers do not stand for this group. */
  #copyAnew(follower: FollowerHost): void {
    follower.copyAnew();
    for (const seat of this.led) {
      this.#setApart(follower, seat);
      follower.changed(seat.name, seat.ledVersion);
    }
  }

  #accepted(follower: FollowerHost, sent: Beats, reply: BeatsReply, now: number): void {
    const refused = new Set(reply.refused.map(({ group }) => group));
    for (const group of refused) {
      const seat = this.#host.seats.get(group);
      if (seat !== undefined && isIn(sent, seat)) this.#setApart(follower, seat);
    }
    this.#news++;
    follower.accepted(sent.sentAt, now, this.#news);
    for (const seat of [...follower.apart]) {
      if (!isIn(sent, seat) || refused.has(seat.name)) continue;
      follower.apart.delete(seat);
      // The core must get this answer before any other input.
      seat.deliver(nothing);
      // The next answer may give it its first lease.
      if (seat.ledVersion > 0 && !seat.core.isLeader(now)) follower.apart.add(seat);
    }
    for (const refusal of reply.refused) this.#refused(follower.ip, sent, refusal);
  }

  /** From the next answer on, the beats do not stand for this group. */
  #setApart({ apart }: FollowerHost, seat: Seat): void {
    if (apart.has(seat)) return;
    this.tell(seat);
    // As long as it rests, each answer extends its lease, even one that refuses it.
    this.#host.wake(seat);
    apart.add(seat);
  }

  #refused(by: string, sent: Beats, { group, code, term }: RefusedBeat): void {
    const seat = this.#host.seats.get(group);
    if (seat === undefined || !isIn(sent, seat)) return;
    const error = new RaftError(code, `${by} refuses the beats of ${group}`, { ip: by, term });
    const beat = { type: 'beat', peer: seat.core.peers.self.snapshot(), datums: [] } as const;
    seat.deliver((core, now) => core.requestFailed(by, beat, error, now));
  }
}

function isLong(beats: Beats | null): boolean {
  return beats !== null && beats.led.length > MANY_CHANGES;
}

/** Whether the group is on the list of `beats`. */
function isIn({ version }: Beats, { ledVersion }: Seat): boolean {
  return ledVersion > 0 && ledVersion <= version;
}

/** Whether the core follows that host in the term of its list. */
function isFollowing({ name, core }: Seat, host: LeaderHost): boolean {
  const { self, leader } = core.peers;
  const isLeader = leader?.ip === host.ip && leader.term === self.term;
  return isLeader && self.state === 'FOLLOWER' && self.term === host.termOf(name);
}

/** Returns the answer to these beats, or null for anything else. */
function replyTo({ sentAt }: Beats, raw: unknown): BeatsReply | null {
  try {
    const reply = decodeBeatsReply(raw);
    return reply.sentAt === sentAt ? reply : null;
  } catch {
    return null;
  }
}

const nothing = (): void => {};
