import { RaftError, textOf } from '../../core/errors.js';
import type { Beats } from '../../core/messages.js';
import { decodeBeatsReply } from '../../wire/groups.js';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.js';
import type { GroupReplica, RunningHost } from '../group-replica.js';
import { RemoteFollower } from './remote-follower.js';
import { RemoteLeader } from './remote-leader.js';

/** How many groups may handle a beat before other waiting messages are read. With fewer, answers are too late. */
const MAX_AT_ONCE = 2_000;

/** How many changes of the list to keep for a host that does not answer, besides one for each group that is led here. */
const SPARE_CHANGES = 100_000;

/** To repeat more changes than these in another beat costs more than to wait for a round trip. */
const MANY_CHANGES = 50;

/** After so many failed beats in a row a host counts as gone. Single ones also fail on the way to a host that an election needs. */
const DOWN_AFTER_FAILURES = 3;

/**
 * Sends and receives the beats of all groups between hosts. One message stands for the beats of all groups that its sender
 * leads, and one answer for all of theirs, so that quiet groups cost nothing. A core only gets the newest of them, when it has
 * another input or its deadline comes.
 *
 * Skipping the others changes nothing: a beat or an answer of the same term only moves deadlines, and the last one moves them
 * furthest. This holds as long as the core has accepted such a beat before, and had no other input since. After another input
 * the group gets each beat by itself, until its core has accepted one again.
 */
export class CoalescedHeartbeats {
  /** The groups that this host leads, in the order of their `ledVersion`. */
  readonly led: Set<GroupReplica> = new Set();
  readonly followers: readonly RemoteFollower[];
  readonly #leaders: ReadonlyMap<string, RemoteLeader>;
  readonly #host: RunningHost;
  /** Distinguishes this process from others with the same ip. */
  readonly #process: number;
  /** The version of the list of led groups: it rises with each change. */
  #version = 0;
  #sequence = 0;
  #isFlushing = false;

  constructor(host: RunningHost, others: readonly string[]) {
    this.#host = host;
    this.#process = Math.floor(host.options.random() * 2 ** 48);
    this.followers = others.map((ip) => new RemoteFollower(ip));
    this.#leaders = new Map(others.map((ip) => [ip, new RemoteLeader(ip)]));
  }

  /** Passes the newest beats and answers to a core. An assertion fails if it refuses what it accepted before. */
  sync(replica: GroupReplica): void {
    try {
      this.#sync(replica);
    } catch (cause) {
      const message = `a bug: ${replica.name} refuses what it follows, or leads: ${textOf(cause)}`;
      this.#host.fail(new RaftError('INTERNAL', message, { cause }));
    }
  }

  #sync(replica: GroupReplica): void {
    const { core, follows, syncedSequence } = replica;
    if (follows !== null) {
      if (follows.sequence > syncedSequence)
        core.receivedBeat(follows.heartbeatFor(replica.name), follows.receivedAt);
    } else if (replica.ledVersion > 0) {
      // An idle group has skipped replies for longer than a lease. Given only the latest ones, its core would step down.
      if (replica.isIdle && syncedSequence < this.#sequence) core.extendLease(this.#host.lease);
      for (const follower of this.followers) {
        if (follower.sequence <= syncedSequence || follower.unconfirmed.has(replica)) continue;
        core.receivedBeatReply(follower.ip, follower.replyFor(core.peers.self.term), follower.repliedAt);
      }
    }
    replica.syncedSequence = this.#sequence;
  }

  /** Whether `ip` has failed to answer several beats. A host that leads nothing sends none, and does not know. */
  isDown(ip: string): boolean {
    return (
      this.led.size > 0 &&
      this.followers.some((host) => host.ip === ip && host.failures >= DOWN_AFTER_FAILURES)
    );
  }

  get isAnyDown(): boolean {
    return this.followers.some(({ ip }) => this.isDown(ip));
  }

  /** Updates which host the group follows, or whether it leads, after an input of its core. */
  changed(replica: GroupReplica): void {
    const { self } = replica.core.peers;
    if (replica.follows !== null && !isFollowing(replica, replica.follows)) {
      replica.follows.unconfirmed.add(replica.name);
      replica.follows = null;
    }
    if (replica.ledVersion > 0 && self.state !== 'LEADER') this.removeLed(replica);
  }

  /**
   * The core was elected: its first beat goes out at the end of this turn. Each beat repeats all changes that its receiver has not
   * acknowledged, and after a crash those are thousands. So a silent host gets only the regular beats, and a busy one first has to answer.
   */
  addLed(replica: GroupReplica): void {
    if (replica.ledVersion > 0 || replica.core.peers.self.state !== 'LEADER') return;
    // A host that leads nothing sends no beats, and so does not know who is silent.
    if (this.led.size === 0) for (const follower of this.followers) follower.failures = 0;
    this.led.add(replica);
    replica.ledVersion = this.#changeList(replica);
    for (const { unconfirmed } of this.followers) unconfirmed.add(replica);
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    queueMicrotask(() => {
      this.#isFlushing = false;
      this.beat(this.followers.filter(({ failures, inFlight }) => failures === 0 && !isLarge(inFlight)));
    });
  }

  removeLed(replica: GroupReplica): void {
    this.led.delete(replica);
    replica.ledVersion = 0;
    this.#changeList(replica);
    for (const { unconfirmed } of this.followers) unconfirmed.delete(replica);
  }

  #changeList({ name }: GroupReplica): number {
    this.#version++;
    for (const follower of this.followers) follower.changed(name, this.#version);
    return this.#version;
  }

  drop(replica: GroupReplica): void {
    if (replica.ledVersion > 0) this.removeLed(replica);
    replica.follows?.unconfirmed.add(replica.name);
    replica.follows = null;
  }

  beat(to: readonly RemoteFollower[] = this.followers): void {
    const now = this.#host.now();
    this.#host.expireLeases(now);
    if (this.led.size === 0) return;
    for (const follower of to) {
      follower.isRetried = false;
      if (follower.pendingChanges > this.led.size + SPARE_CHANGES) this.#resendList(follower);
      this.#sendTo(follower, now);
    }
  }

  /**
   * Handles the beats of another host.
   *
   * @throws RaftError `UNKNOWN_PEER`, `DUPLICATE_PEER`
   */
  async receive(beats: Beats): Promise<BeatsReply> {
    const leader = this.#leaderOf(beats.ip);
    // Read the clock before this beat gets its number: a clock that jumped passes all numbered beats on to the cores.
    const now = this.#host.now();
    const isCurrent = leader.applyChanges(beats, (group) => this.#detach(leader, group));
    // While groups are saved, the list may get another version. This answer is about the version that these beats have.
    const { version } = leader;
    let refused: readonly RefusedBeat[] = [];
    if (isCurrent) {
      this.#sequence++;
      leader.record(beats, now, this.#sequence);
      refused = await this.#deliverToUnconfirmed(leader);
    }
    return { process: this.#process, sentAt: beats.sentAt, version, refused };
  }

  #leaderOf(ip: string): RemoteLeader {
    const id = this.#host.options.members.member(ip)?.ip ?? ip;
    const leader = this.#leaders.get(id);
    if (leader !== undefined) return leader;
    if (id === this.#host.options.ip)
      throw new RaftError('DUPLICATE_PEER', `another process uses the ip of this host: ${ip}`, { ip });
    throw new RaftError('UNKNOWN_PEER', `can not find peer: ${ip}`, { ip });
  }

  /** Beats no longer stand for `group`, except those that have already arrived. */
  #detach(leader: RemoteLeader, group: string): void {
    const replica = this.#host.replicas.get(group);
    if (replica?.follows !== leader) return;
    this.sync(replica);
    this.#host.wake(replica);
    replica.follows = null;
  }

  /** Passes a beat to each group that does not follow yet. Returns those that refuse it. */
  async #deliverToUnconfirmed(leader: RemoteLeader): Promise<readonly RefusedBeat[]> {
    const refused: RefusedBeat[] = [];
    const deliveries: (Promise<void> | null)[] = [];
    // Changes of this set during the loop count, too, because the newest list is in force.
    for (const group of leader.unconfirmed) {
      deliveries.push(this.#deliver(leader, group, refused));
      if (deliveries.length % MAX_AT_ONCE === 0)
        await new Promise<void>((resolve) => this.#host.options.clock.afterMail(resolve));
    }
    await Promise.all(deliveries);
    return refused;
  }

  /** Hands a beat to the core of a group that does not follow yet. */
  #deliver(leader: RemoteLeader, group: string, refused: RefusedBeat[]): Promise<void> | null {
    const replica = this.#host.replicas.get(group);
    // A list can name many groups that are unknown here, and an error for each would cost more than everything else.
    if (replica === undefined || replica.isSaving) {
      refused.push({ group, code: replica === undefined ? 'UNKNOWN_GROUP' : 'BUSY' });
      return null;
    }
    const beat = leader.heartbeatFor(group);
    return replica
      .submit((core, now) => core.receivedBeat(beat, now))
      .then(
        () => this.#attach(leader, replica),
        ({ code, term }: RaftError) =>
          void refused.push(term === undefined ? { group, code } : { group, code, term }),
      );
  }

  /** The core has accepted a beat, so the next ones stand for this group, too. */
  #attach(leader: RemoteLeader, replica: GroupReplica): void {
    // The host may have left it during the save.
    if (this.#host.replicas.get(replica.name) !== replica) return;
    if (!isFollowing(replica, leader) || !leader.unconfirmed.delete(replica.name)) return;
    replica.follows = leader;
  }

  /** @param now the time at which expired leases were ended; the clock is not read again before the beat is sent */
  #sendTo(follower: RemoteFollower, now: number): void {
    const { lease, requests, options } = this.#host;
    const { ip, timing } = options;
    const { leaderTimeoutMs } = timing;
    const sentAt = lease.timeOf(now);
    const { listResets } = follower;
    const newest = this.#version;
    const changes = follower.changes(newest, this.#termOf);
    // The number of the process also says which copy of the list this is about: the other host forgets any former one.
    const beats: Beats = { ip, process: this.#process + listResets, leaderTimeoutMs, sentAt, ...changes };
    follower.inFlight = beats;
    const onFailure = (): void => {
      if (follower.inFlight === beats) follower.inFlight = null;
      follower.onFailure();
    };
    const onReply = (raw: unknown): void => {
      if (follower.inFlight === beats) follower.inFlight = null;
      const reply = matchingReply(beats, raw);
      if (reply === null) onFailure();
      else if (follower.listResets === listResets)
        this.#onReply(follower, beats, reply, beats.version < newest);
    };
    requests.begin([follower.ip], { type: 'beats', ...beats }, onReply, onFailure);
  }

  /** The term in which a group is led here, or null. */
  readonly #termOf = (group: string): number | null => {
    const replica = this.#host.replicas.get(group);
    return replica !== undefined && replica.ledVersion > 0 ? replica.core.peers.self.term : null;
  };

  /** @param isPart whether more of the list will follow */
  #onReply(follower: RemoteFollower, sent: Beats, reply: BeatsReply, isPart: boolean): void {
    const now = this.#host.now();
    this.#host.expireLeases(now);
    const { version } = follower;
    const counts = follower.onReply(reply, sent.version, now);
    if (follower.version < version) this.#resendList(follower);
    else if (counts) {
      this.#applyReply(follower, sent, reply, now);
      // Only the first answer to a part asks for the next one; the same part may be in later beats, too.
      const hasMore = isPart && follower.version > version;
      const heldUp = isLarge(sent) && follower.inFlight === null && follower.pendingChanges > 0;
      if (hasMore || heldUp) this.#sendTo(follower, now);
      return;
    }
    if (reply.version === sent.version || follower.isRetried) return;
    follower.isRetried = true;
    this.#sendTo(follower, now);
  }

  /** Sends the whole list to a host again. Until a group is on its copy, its answers do not stand for this group. */
  #resendList(follower: RemoteFollower): void {
    follower.resetList();
    for (const replica of this.led) {
      this.#markUnconfirmed(follower, replica);
      follower.changed(replica.name, replica.ledVersion);
    }
  }

  #applyReply(follower: RemoteFollower, sent: Beats, reply: BeatsReply, now: number): void {
    follower.rejections = reply.refused;
    const refused = new Set(reply.refused.map(({ group }) => group));
    for (const group of refused) {
      const replica = this.#host.replicas.get(group);
      if (replica !== undefined && isListed(sent, replica)) this.#markUnconfirmed(follower, replica);
    }
    this.#sequence++;
    this.#host.lease.acknowledged(follower.ip, sent.sentAt, now);
    follower.record(sent.sentAt, now, this.#sequence);
    for (const replica of [...follower.unconfirmed]) {
      if (!isListed(sent, replica) || refused.has(replica.name)) continue;
      follower.unconfirmed.delete(replica);
      // The core must get this answer before any other input.
      replica.deliver(nothing);
      // The next answer may give it its first lease.
      if (replica.ledVersion > 0 && !replica.core.isLeader(now)) follower.unconfirmed.add(replica);
    }
    for (const refusal of reply.refused) this.#onRejection(follower.ip, sent, refusal);
  }

  /** From the next answer on, the beats do not stand for this group. */
  #markUnconfirmed({ unconfirmed }: RemoteFollower, replica: GroupReplica): void {
    if (unconfirmed.has(replica)) return;
    this.sync(replica);
    // As long as it rests, each answer extends its lease, even one that refuses it.
    this.#host.wake(replica);
    unconfirmed.add(replica);
  }

  #onRejection(by: string, sent: Beats, { group, code, term }: RefusedBeat): void {
    const replica = this.#host.replicas.get(group);
    if (replica === undefined || !isListed(sent, replica)) return;
    const error = new RaftError(code, `${by} refuses the beats of ${group}`, { ip: by, term });
    const beat = { type: 'beat', peer: replica.core.peers.self.snapshot(), datums: [] } as const;
    replica.deliver((core, now) => core.requestFailed(by, beat, error, now));
  }
}

function isLarge(beats: Beats | null): boolean {
  return beats !== null && beats.led.length > MANY_CHANGES;
}

/** Whether the group is on the list of `beats`. */
function isListed({ version }: Beats, { ledVersion }: GroupReplica): boolean {
  return ledVersion > 0 && ledVersion <= version;
}

/** Whether the core follows that host in the term of its list. */
function isFollowing({ name, core }: GroupReplica, host: RemoteLeader): boolean {
  const { self, leader } = core.peers;
  const isLeader = leader?.ip === host.ip && leader.term === self.term;
  return isLeader && self.state === 'FOLLOWER' && self.term === host.termOf(name);
}

/** Returns the answer to these beats, or null for anything else. */
function matchingReply({ sentAt }: Beats, raw: unknown): BeatsReply | null {
  try {
    const reply = decodeBeatsReply(raw);
    return reply.sentAt === sentAt ? reply : null;
  } catch {
    return null;
  }
}

const nothing = (): void => {};
