import { RaftError, textOf } from '../../core/errors.ts';
import { runInput } from '../../core/input.ts';
import { noteFailure } from '../../core/leader.ts';
import type { Beats } from '../../core/messages.ts';
import { promiseMs } from '../../core/promise.ts';
import type { UnlistedLeader } from '../../core/state.ts';
import { yieldTo } from '../../core/unlisted-leader.ts';
import { SeenHeartbeats } from '../../runtime/driving/seen-heartbeats.ts';
import { checkEcho } from '../../wire/error-reply.ts';
import { decodeBeatsReply } from '../../wire/groups.ts';
import { messageCapacity } from '../../wire/limits.ts';
import type { BeatsReply, RefusedBeat } from '../../wire/replies.ts';
import type { GroupDriver, RunningHost } from '../group-driver.ts';
import { RemoteFollower } from './remote-follower.ts';
import { RemoteLeader } from './remote-leader.ts';

/**
 * How many groups the host delivers an incoming heartbeat to before it yields to I/O. The host replies only
 * after it has finished all deliveries, so a lower limit would add more yields and make the reply too late.
 */
const MAX_AT_ONCE = 2_000;

/**
 * Limits how many changes to the list of led groups are kept for an unresponsive peer. If the number of
 * changes exceeds the list's length plus this constant, the peer is sent the whole list instead.
 */
const SPARE_CHANGES = 100_000;

/**
 * A heartbeat counts as large if it announces more than this many newly led groups. While a large heartbeat
 * is in flight to a follower, the host sends that follower no extra heartbeat to announce further groups. The
 * extra heartbeat would repeat every unacknowledged announcement, so waiting for the reply is cheaper.
 */
const MANY_CHANGES = 50;

/**
 * A host counts as down after this many consecutive failed heartbeats. A single failure is not enough,
 * because vote requests to a host that is down are dropped, and an election may need that host's vote.
 */
const DOWN_AFTER_FAILURES = 3;

type BeatsRequest = { readonly type: 'beats' } & Beats;

/**
 * Exchanges heartbeats between hosts (see "Groups" in protocol.md). One message covers all groups that its
 * sender leads, and one reply acknowledges them all, so idle groups cost nothing. A group's core does not see
 * every message. Just before its next input or deadline, the core receives only the latest heartbeat, or the
 * latest replies.
 *
 * Skipping the earlier messages is safe: within a term they only move deadlines, and the latest one moves
 * them furthest. This is true only for a group whose core has accepted a heartbeat from the sender and still
 * follows the sender. Every other group is called "unconfirmed". An unconfirmed group receives each heartbeat
 * individually until it accepts a heartbeat.
 */
export class CoalescedHeartbeats {
  /** The groups that this host leads, in the order of their `ledVersion`. */
  readonly led: Set<GroupDriver> = new Set();
  readonly followers: readonly RemoteFollower[];
  /** When this host last lost a group while no other host had replied for half an election timeout. */
  isolatedAt: number = -Infinity;
  /** The latest host that sent a heartbeat without being a member. */
  unlistedLeader: UnlistedLeader | null = null;
  readonly #leaders: ReadonlyMap<string, RemoteLeader>;
  readonly #host: RunningHost;
  readonly #seen = new SeenHeartbeats();
  /** A random number that distinguishes this process from other processes with the same node id. */
  readonly #process: number;
  /** The version of the `led` list, incremented on each change. */
  #version = 0;
  #sequence = 0;
  #isFlushing = false;

  constructor(host: RunningHost, others: readonly string[]) {
    this.#host = host;
    this.#process = Math.floor(host.options.random() * 2 ** 48);
    this.followers = others.map((ip) => new RemoteFollower(ip));
    this.#leaders = new Map(others.map((ip) => [ip, new RemoteLeader(ip)]));
  }

  /**
   * Brings a group's core up to date. A follower's core gets the latest heartbeat, and a leader's core gets
   * the latest replies. A rejection by the core indicates a bug, and stops the host.
   */
  sync(groupDriver: GroupDriver): void {
    try {
      this.#sync(groupDriver);
    } catch (cause) {
      const message = `internal error: group ${groupDriver.name} rejected a coalesced heartbeat or reply: ${textOf(cause)}`;
      this.#host.fail(new RaftError('INTERNAL', message, { cause }));
    }
  }

  #sync(groupDriver: GroupDriver): void {
    const { core, follows, syncedSequence } = groupDriver;
    if (follows !== null) {
      if (follows.sequence > syncedSequence)
        core.receivedBeat(follows.heartbeatFor(groupDriver.name), follows.receivedAt);
    } else if (groupDriver.ledVersion > 0) {
      // Extend the group's lease before passing the latest replies to its core. The core of an idle group
      // (see `IdleGroups`) has not seen the earlier replies, so its lease may look expired. Without the
      // extension, the group would step down.
      if (groupDriver.isIdle && syncedSequence < this.#sequence) core.extendLease(this.#host.lease);
      for (const follower of this.followers) {
        if (follower.sequence > syncedSequence && !follower.unconfirmed.has(groupDriver))
          core.receivedBeatReply(
            follower.ip,
            follower.replyFor(core.peers.self.term, groupDriver.name),
            follower.repliedAt,
          );
        if (follower.failures > 0) noteFailure(core, follower.ip, 'beat');
      }
    }
    groupDriver.syncedSequence = this.#sequence;
  }

  /**
   * Whether several heartbeats to `ip` have failed. Always false while this host leads no group, because such
   * a host sends no heartbeats.
   */
  isDown(ip: string): boolean {
    return (
      this.led.size > 0 &&
      this.followers.some((host) => host.ip === ip && host.failures >= DOWN_AFTER_FAILURES)
    );
  }

  get isAnyDown(): boolean {
    return this.followers.some(({ ip }) => this.isDown(ip));
  }

  /** The groups that another host currently claims to lead, but in which this host does not follow it. */
  get unfollowed(): readonly string[] {
    const now = this.#host.now();
    return [...this.#leaders.values()].flatMap((leader) => leader.unfollowed(now));
  }

  /** Records which host now leads the group. It is called after each input to the group's core. */
  changed(groupDriver: GroupDriver): void {
    const { follows } = groupDriver;
    if (follows !== null && !isFollowing(groupDriver, follows)) {
      follows.unconfirmed.add(groupDriver.name);
      groupDriver.follows = null;
      const at = follows.receivedAt + follows.leaderTimeoutMs;
      if (this.#host.options.clock.now() >= at) groupDriver.timeout = { host: follows, at };
    }
    resolveTimeout(groupDriver);
    if (groupDriver.ledVersion > 0 && !groupDriver.core.peers.isProtocolLeader) this.#onLost(groupDriver);
  }

  #onLost(groupDriver: GroupDriver): void {
    const { clock, timing } = this.#host.options;
    const now = clock.now();
    if (this.followers.every(({ repliedAt }) => now - repliedAt >= timing.leaderTimeoutMs / 2))
      this.isolatedAt = now;
    this.removeLed(groupDriver);
  }

  /**
   * Adds a group that this host has just won to the `led` list, and sends an extra heartbeat in a microtask.
   *
   * After a crash, this host can win thousands of groups, and every heartbeat repeats all unacknowledged
   * changes to the list. To avoid sending those changes many times, the extra heartbeat skips peers that are
   * failing or still processing a large heartbeat.
   */
  addLed(groupDriver: GroupDriver): void {
    if (groupDriver.ledVersion > 0 || !groupDriver.core.peers.isProtocolLeader) return;
    // A host that leads no group sends no heartbeats, so its failure counts are out of date. Reset them when
    // it wins its first group.
    if (this.led.size === 0) for (const follower of this.followers) follower.failures = 0;
    this.led.add(groupDriver);
    groupDriver.ledVersion = this.#changeList(groupDriver);
    for (const { unconfirmed } of this.followers) unconfirmed.add(groupDriver);
    if (this.#isFlushing) return;
    this.#isFlushing = true;
    queueMicrotask(() => {
      this.#isFlushing = false;
      this.beat(this.followers.filter(({ failures, inFlight }) => failures === 0 && !isLarge(inFlight)));
    });
  }

  removeLed(groupDriver: GroupDriver): void {
    this.led.delete(groupDriver);
    groupDriver.ledVersion = 0;
    this.#changeList(groupDriver);
    for (const { unconfirmed } of this.followers) unconfirmed.delete(groupDriver);
  }

  #changeList({ name }: GroupDriver): number {
    this.#version++;
    for (const follower of this.followers) follower.changed(name, this.#version);
    return this.#version;
  }

  drop(groupDriver: GroupDriver): void {
    if (groupDriver.ledVersion > 0) this.removeLed(groupDriver);
    groupDriver.follows?.unconfirmed.add(groupDriver.name);
    groupDriver.follows = null;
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
   * Handles another host's heartbeat.
   *
   * @throws RaftError `UNKNOWN_PEER`, `DUPLICATE_PEER`, `OUT_OF_DATE`
   */
  async receive(beats: Beats): Promise<BeatsReply> {
    if (this.#host.options.members.member(beats.ip) === null) this.#onUnlistedLeader(beats);
    const leader = this.leaderOf(beats.ip);
    // Read the clock before this heartbeat gets a sequence number. If the read detects a clock jump, the jump
    // handler treats every numbered heartbeat as having arrived before the jump, and delivers it to the
    // cores. This heartbeat must not be among them.
    const now = this.#host.now();
    this.#seen.check(beats, now, this.#host.options.timing.heartbeatMs);
    const isCurrent = leader.applyChanges(beats, (group) => this.#detach(leader, group));
    // Read the version of the leader's group list now. Another heartbeat may change the list while groups are
    // saving, but the reply must report the version as of this heartbeat.
    const { version } = leader;
    let refused: readonly RefusedBeat[] = [];
    if (isCurrent) {
      this.#sequence++;
      leader.record(beats, now, this.#sequence);
      refused = await this.#deliverToUnconfirmed(leader);
    }
    return { ip: this.#host.options.ip, process: this.#process, sentAt: beats.sentAt, version, refused };
  }

  /**
   * Makes every group yield. The heartbeat does not say which groups its sender leads, because it carries only
   * the changes since the last reply. The groups that this host does not lead can wait for their next input.
   */
  #onUnlistedLeader(beats: Beats): void {
    const { timing } = this.#host.options;
    const now = this.#host.now();
    this.#seen.check(beats, now, timing.heartbeatMs);
    this.unlistedLeader = { ip: beats.ip, until: now + promiseMs(timing, beats) };
    for (const groupDriver of [...this.led]) groupDriver.deliver(nothing);
  }

  /** Tells a group's core of an unlisted leader. Unlike `sync`, this can queue outputs. */
  syncUnlistedLeader({ core }: GroupDriver, now: number): void {
    const leader = this.unlistedLeader;
    if (leader !== null && now < leader.until) runInput(core, now, () => yieldTo(core, leader));
  }

  leaderOf(ip: string): RemoteLeader {
    const id = this.#host.options.members.member(ip)?.ip ?? ip;
    const leader = this.#leaders.get(id);
    if (leader !== undefined) return leader;
    if (id === this.#host.options.ip)
      throw new RaftError('DUPLICATE_PEER', `duplicate node id: another process is running as ${ip}`, { ip });
    throw new RaftError('UNKNOWN_PEER', `can not find peer: ${ip}`, { ip });
  }

  /**
   * Stops treating the coalesced heartbeats from `leader` as heartbeats for `group`. First brings the group's
   * core up to date with the heartbeats that have already arrived.
   */
  #detach(leader: RemoteLeader, group: string): void {
    const groupDriver = this.#host.groupDrivers.get(group);
    if (groupDriver?.follows !== leader) return;
    this.sync(groupDriver);
    this.#host.wake(groupDriver);
    groupDriver.follows = null;
  }

  /** Delivers the heartbeat to each group that has not yet accepted `leader`, and returns the rejections. */
  async #deliverToUnconfirmed(leader: RemoteLeader): Promise<readonly RefusedBeat[]> {
    const refused: RefusedBeat[] = [];
    const deliveries: (Promise<void> | null)[] = [];
    // Iterate over the set itself and not a copy, so that the loop sees groups that are added or removed
    // while it yields.
    for (const group of leader.unconfirmed) {
      deliveries.push(this.#deliver(leader, group, refused));
      if (deliveries.length % MAX_AT_ONCE === 0)
        await new Promise<void>((resolve) => this.#host.options.clock.afterMail(resolve));
    }
    await Promise.all(deliveries);
    return refused;
  }

  /** Delivers the heartbeat to one group that has not yet accepted `leader`. */
  #deliver(leader: RemoteLeader, group: string, refused: RefusedBeat[]): Promise<void> | null {
    const groupDriver = this.#host.groupDrivers.get(group);
    // Avoid creating error objects here, because a heartbeat can name thousands of unknown groups.
    if (groupDriver === undefined || groupDriver.isSaving) {
      refused.push({ group, code: groupDriver === undefined ? 'UNKNOWN_GROUP' : 'BUSY' });
      return null;
    }
    const beat = leader.heartbeatFor(group);
    return groupDriver
      .submit((core, now) => core.receivedBeat(beat, now))
      .then(
        () => this.#attach(leader, groupDriver),
        ({ code, term }: RaftError) =>
          void refused.push(term === undefined ? { group, code } : { group, code, term }),
      );
  }

  /**
   * Removes a group from `leader.unconfirmed` after the group's core has accepted a heartbeat from `leader`.
   * From then on, that leader's heartbeats count for the group without being delivered to it one by one.
   */
  #attach(leader: RemoteLeader, groupDriver: GroupDriver): void {
    // The host may have left the group during the save.
    if (this.#host.groupDrivers.get(groupDriver.name) !== groupDriver) return;
    if (!isFollowing(groupDriver, leader) || !leader.unconfirmed.delete(groupDriver.name)) return;
    groupDriver.follows = leader;
  }

  /**
   * Sends one heartbeat to `follower`.
   *
   * @param now the time at which the leases were last checked for expiry. The heartbeat's `sentAt` must not
   *   be later than this time
   */
  #sendTo(follower: RemoteFollower, now: number): void {
    const { lease, requests, options } = this.#host;
    const { ip, timing } = options;
    const { leaderTimeoutMs } = timing;
    const sentAt = lease.timeOf(now);
    const { listResets } = follower;
    const newest = this.#version;
    const changes = follower.changes(
      newest,
      this.#termOf,
      messageCapacity(options.transport.maxRequestBytes),
    );
    // Change the `process` field after each reset of the `led` list. The receiver then discards its copy of
    // the list, as if this host had restarted.
    const beats: BeatsRequest = {
      type: 'beats',
      ip,
      process: this.#process + listResets,
      leaderTimeoutMs,
      sentAt,
      ...changes,
    };
    follower.inFlight = beats;
    const onFailure = (): void => {
      if (follower.inFlight === beats) follower.inFlight = null;
      follower.onFailure();
    };
    const onReply = (raw: unknown): void => {
      if (follower.inFlight === beats) follower.inFlight = null;
      const reply = this.#readReply(follower.ip, beats, raw);
      if (reply === null) onFailure();
      else if (follower.listResets === listResets)
        this.#onReply(follower, beats, reply, beats.version < newest);
    };
    requests.begin([follower.ip], beats, onReply, onFailure);
  }

  /** Decodes a reply. Returns null if it is invalid, comes from another host or answers another heartbeat. */
  #readReply(from: string, beats: BeatsRequest, raw: unknown): BeatsReply | null {
    try {
      return this.#host.messages.readReply(from, beats, raw, () => {
        const reply = decodeBeatsReply(raw);
        checkEcho('sentAt', beats.sentAt, reply.sentAt);
        return reply;
      });
    } catch {
      return null;
    }
  }

  /** Returns the term in which this host leads a group, or null. */
  readonly #termOf = (group: string): number | null => {
    const groupDriver = this.#host.groupDrivers.get(group);
    return groupDriver !== undefined && groupDriver.ledVersion > 0 ? groupDriver.core.peers.self.term : null;
  };

  /** @param isPart whether the heartbeat carried only a part of the pending changes to the `led` list */
  #onReply(follower: RemoteFollower, sent: Beats, reply: BeatsReply, isPart: boolean): void {
    const now = this.#host.now();
    this.#host.expireLeases(now);
    const { version } = follower;
    const counts = follower.onReply(reply, sent.version, now);
    if (follower.version < version) this.#resendList(follower);
    else if (counts) {
      this.#applyReply(follower, sent, reply, now);
      // A long `led` list is sent in parts, and a part may be sent several times. Send the next part only
      // after the first reply to the current part.
      const hasMore = isPart && follower.version > version;
      const heldUp = isLarge(sent) && follower.inFlight === null && follower.pendingChanges > 0;
      if (hasMore || heldUp) this.#sendTo(follower, now);
      return;
    }
    if (reply.version === sent.version || follower.isRetried) return;
    follower.isRetried = true;
    this.#sendTo(follower, now);
  }

  /**
   * Resends the whole list of led groups to a follower, possibly in several parts. The follower's replies
   * count for a group only after the follower has received the part that contains the group.
   */
  #resendList(follower: RemoteFollower): void {
    follower.resetList();
    for (const groupDriver of this.led) {
      this.#markUnconfirmed(follower, groupDriver);
      follower.changed(groupDriver.name, groupDriver.ledVersion);
    }
  }

  #applyReply(follower: RemoteFollower, sent: Beats, reply: BeatsReply, now: number): void {
    follower.rejections = reply.refused;
    const refused = new Set(reply.refused.map(({ group }) => group));
    for (const group of refused) {
      const groupDriver = this.#host.groupDrivers.get(group);
      if (groupDriver !== undefined && isListed(sent, groupDriver))
        this.#markUnconfirmed(follower, groupDriver);
    }
    this.#sequence++;
    this.#host.lease.acknowledged(follower.ip, sent.sentAt, now);
    follower.record(sent.sentAt, now, this.#sequence);
    for (const groupDriver of [...follower.unconfirmed]) {
      if (!isListed(sent, groupDriver) || refused.has(groupDriver.name)) continue;
      follower.unconfirmed.delete(groupDriver);
      // The core must receive this reply before any other input.
      groupDriver.deliver(nothing);
      // Keep delivering replies individually until the group has its first lease.
      if (groupDriver.ledVersion > 0 && !groupDriver.core.isLeader(now))
        follower.unconfirmed.add(groupDriver);
    }
    for (const refusal of reply.refused) this.#onRejection(follower.ip, sent, refusal);
  }

  /**
   * Stops counting the follower's acknowledgements for this group, until the follower accepts the group's
   * heartbeat again.
   */
  #markUnconfirmed({ unconfirmed }: RemoteFollower, groupDriver: GroupDriver): void {
    if (unconfirmed.has(groupDriver)) return;
    this.sync(groupDriver);
    // Make the group track its own lease again. The group must not rely on the lease that the host's groups
    // share, because every reply renews the shared lease, even a reply that rejects this group's heartbeat.
    this.#host.wake(groupDriver);
    unconfirmed.add(groupDriver);
  }

  #onRejection(by: string, sent: Beats, { group, code, term }: RefusedBeat): void {
    const groupDriver = this.#host.groupDrivers.get(group);
    if (groupDriver === undefined || !isListed(sent, groupDriver)) return;
    const error = new RaftError(code, `${by} rejected the heartbeat for group ${group}`, { ip: by, term });
    const beat = { type: 'beat', peer: groupDriver.core.peers.self.snapshot(), datums: [] } as const;
    groupDriver.deliver((core, now) => core.requestFailed(by, beat, error, now));
  }
}

/** Blames a leader for a timeout only if it was replaced. Otherwise this host's own network was at fault. */
function resolveTimeout(groupDriver: GroupDriver): void {
  const { timeout, core } = groupDriver;
  if (timeout === null || core.peers.leader === null) return;
  const { host, at } = timeout;
  if (core.peers.leader.ip !== host.ip) host.silentAt = Math.max(host.silentAt, at);
  groupDriver.timeout = null;
}

function isLarge(beats: Beats | null): boolean {
  return beats !== null && beats.led.length > MANY_CHANGES;
}

/**
 * Whether the group is on the list of led groups, and was already on the list when the given heartbeat was
 * sent.
 */
function isListed({ version }: Beats, { ledVersion }: GroupDriver): boolean {
  return ledVersion > 0 && ledVersion <= version;
}

/** Whether the group's core follows `host`, in the term that `host` has announced for the group. */
function isFollowing({ name, core }: GroupDriver, host: RemoteLeader): boolean {
  const { self, leader } = core.peers;
  const isLeader = leader?.ip === host.ip && leader.term === self.term;
  return isLeader && self.state === 'FOLLOWER' && self.term === host.termOf(name);
}

const nothing = (): void => {};
