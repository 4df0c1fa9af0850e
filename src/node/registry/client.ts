import { RaftError, shortText, textOf } from '../../core/errors.ts';
import { ORIGINAL_STORE } from '../../core/joining/store-binding.ts';
import { checkIp, checkMember } from '../../core/membership.ts';
import type { RegistryLimits } from '../../core/registry/limits.ts';
import type { MemberChange } from '../../core/registry/members.ts';
import type { WriteReply } from '../../core/registry/messages.ts';
import type { Revision } from '../../core/revision.ts';
import type { LeasedRun } from '../../runtime/jobs/running-jobs.ts';
import type { ScheduleHost } from '../../runtime/jobs/schedule-host.ts';
import { checkUnknownOptions } from '../../runtime/options/unknown-options.ts';
import { byteLength } from '../../wire/byte-length.ts';
import { decodeReadReply, isUserKey, MAX_KEY_LENGTH, USER_KEY } from '../../wire/data.ts';
import { decodePeerReply } from '../../wire/decode.ts';
import { MESSAGE_FRAME_BYTES } from '../../wire/limits.ts';
import { isShort, tryParseJson } from '../../wire/parse-json.ts';
import type { NodeDriver } from '../driver.ts';
import { Forwarder, type OwnWrite, otherLeader } from './forwarder.ts';
import { LeaderWait } from './leader-wait.ts';
import { type Datum, toDatum } from './watchers.ts';

/** The overhead of a forwarded read or removal, excluding its key. */
const KEY_FRAME_BYTES = 256;

/** Options for `publish` and `remove`. */
export interface WriteOptions {
  /**
   * Compare-and-swap: writes only if the key has this timestamp, and otherwise fails with `CONFLICT`. Use 0
   * to require that the key does not exist.
   *
   * @default an unconditional write
   */
  readonly ifTimestamp?: number;
}

/** Options for `addPeer`. */
export interface AddPeerOptions {
  /**
   * The election priority, an integer from 0 to 1000. Higher priorities campaign first; 0 never leads.
   * @default 1
   */
  readonly priority?: number;
}

/** A committed write. */
export interface Published {
  readonly key: string;
  /** The key's new version. Pass it as `ifTimestamp` to make the next write a compare-and-swap. */
  readonly timestamp: number;
  /** The revision of the batch that contains the write. */
  readonly revision: Revision;
}

/** Routes writes and linearizable reads to the leader, which may be this node. Created on each start. */
export class RegistryClient {
  readonly leaderWait: LeaderWait;
  readonly #driver: NodeDriver;
  readonly #limits: RegistryLimits;
  readonly #forwarder: Forwarder;
  readonly #schedules: ScheduleHost;

  constructor(driver: NodeDriver, limits: RegistryLimits, schedules: ScheduleHost) {
    this.leaderWait = new LeaderWait(driver);
    this.#schedules = schedules;
    this.#driver = driver;
    this.#limits = limits;
    this.#forwarder = new Forwarder(driver, limits.maxMessageSize);
  }

  async publish(key: string, value: unknown, options: WriteOptions): Promise<Published> {
    this.#checkKey(key);
    const { timestamp, revision } = await this.#write(key, this.#toJson(key, value), options);
    return { key, timestamp: timestamp ?? 0, revision };
  }

  async remove(key: string, options: WriteOptions): Promise<boolean> {
    this.#checkKey(key);
    const { timestamp } = await this.#write(key, null, options);
    return timestamp !== null;
  }

  read(key: string): Promise<Datum | null> {
    return this.#call('read', () => this.#read(key));
  }

  /** Only the calls of a scheduled run that holds its run lease wait for a leader. */
  #call<T>(kind: 'read' | 'write', send: (run?: LeasedRun) => Promise<T>): Promise<T> {
    const run = this.#schedules.callingRun;
    return run?.holdsLease() === true ? this.leaderWait.call(run, kind, () => send(run)) : send();
  }

  async #read(key: string): Promise<Datum | null> {
    const leader = otherLeader(this.#driver);
    if (leader !== null) this.#checkForwardedKey(key);
    const { datum } =
      leader === null
        ? await this.#driver.read(key)
        : decodeReadReply(
            await this.#driver.ask(leader.ip, { type: 'read', key, ...this.#driver.founderField(leader.ip) }),
          );
    return datum === null ? null : toDatum(datum);
  }

  /**
   * Asks the new node for its store id, and records the id in the membership change. Another process at the
   * same address then cannot take the new node's place.
   */
  async addPeer(ip: string, options: AddPeerOptions = {}): Promise<void> {
    checkUnknownOptions('addPeer', options, ['priority']);
    const { priority = 1 } = options;
    checkIp('ip', ip);
    checkMember('addPeer', { ip, priority });
    this.#driver.options.transport.checkPeer?.(ip);
    const reply = decodePeerReply(await this.#driver.ask(ip, { type: 'peer' }));
    const learner =
      reply.learner ?? reply.rejoinId ?? (reply.store === ORIGINAL_STORE ? undefined : reply.store);
    await this.#change({ action: 'add', ip, priority, ...(learner === undefined ? {} : { learner }) });
  }

  async promote(ip: string): Promise<void> {
    checkIp('ip', ip);
    await this.#change({ action: 'promote', ip });
  }

  async removePeer(ip: string): Promise<void> {
    checkIp('ip', ip);
    await this.#change({ action: 'remove', ip });
  }

  async #change(change: MemberChange): Promise<void> {
    const { peers } = this.#driver.core;
    const leader = otherLeader(this.#driver);
    if (leader === null) await this.#driver.changeMembers({ change, term: peers.self.term });
    else await this.#forwarder.changeMembers(change, leader);
  }

  #write(key: string, value: string | null, options: WriteOptions): Promise<WriteReply> {
    checkUnknownOptions(value === null ? 'remove' : 'publish', options, ['ifTimestamp']);
    const { ifTimestamp } = options;
    if (ifTimestamp !== undefined && !(Number.isSafeInteger(ifTimestamp) && ifTimestamp >= 0)) {
      const message = `ifTimestamp must be a non-negative integer, got ${shortText(ifTimestamp)}`;
      throw new RaftError('BAD_REQUEST', message);
    }
    const write = ifTimestamp === undefined ? { key, value } : { key, value, ifTimestamp };
    return this.#call('write', (run) => this.#send(write, run));
  }

  async #send(write: OwnWrite, run: LeasedRun | undefined): Promise<WriteReply> {
    if (otherLeader(this.#driver) !== null) {
      if (write.value === null) this.#checkForwardedKey(write.key);
      return this.#forwarder.write(write, run);
    }
    const [reply] = await Promise.all(this.#driver.write([write]));
    return reply as WriteReply;
  }

  #checkKey(key: string): void {
    const { maxKeyLength } = this.#limits;
    if (!isUserKey(key)) throw new RaftError('BAD_REQUEST', `key must be ${USER_KEY}`);
    if (key.length > maxKeyLength)
      throw tooLarge(`key is ${key.length} characters long; the limit is ${maxKeyLength}`);
  }

  #toJson(key: string, value: unknown): string {
    const text = stringify(value);
    const { maxValueLength } = this.#limits;
    if (text.length > maxValueLength)
      throw tooLarge(`value is ${text.length} characters long as JSON; the limit is ${maxValueLength}`);
    this.#checkBytes('key and value need', key + text, MESSAGE_FRAME_BYTES);
    // Forwarded writes are subject to JSON complexity limits. Apply the same limits to local writes, so that
    // the result does not depend on which node is the leader.
    if (isShort(text) || tryParseJson(text) !== null) return text;
    throw tooLarge(
      'value is too complex: it is nested too deeply, or has too many property names, arrays, objects or short strings',
    );
  }

  /** Rejects a key that the leader could not receive or decode. */
  #checkForwardedKey(key: string): void {
    if (typeof key === 'string') this.#checkBytes('key needs', key, KEY_FRAME_BYTES);
    if (typeof key === 'string' && key.length <= MAX_KEY_LENGTH) return;
    const message = `key must be a string of at most ${MAX_KEY_LENGTH} characters, got ${shortText(key)}`;
    throw new RaftError('BAD_REQUEST', message);
  }

  /**
   * Rejects text that does not fit in a message. Heartbeats carrying such a value would fail, and the lease
   * would expire.
   */
  #checkBytes(subject: string, text: string, frameBytes: number): void {
    const { maxRequestBytes } = this.#driver.options.transport;
    if (maxRequestBytes === undefined) return;
    const most = maxRequestBytes - frameBytes;
    // A character takes at most six bytes, as an escape, so most values need no encoding.
    if (6 * (text.length + 1) <= most) return;
    const bytes = byteLength(JSON.stringify(text));
    if (bytes <= most) return;
    throw tooLarge(`${subject} ${bytes} bytes, which exceeds the transport's limit of ${most}`);
  }
}

function tooLarge(message: string): RaftError {
  return new RaftError('TOO_LARGE', message);
}

function stringify(value: unknown): string {
  let cause: unknown = `got ${typeof value}`;
  try {
    const text: string | undefined = JSON.stringify(value);
    if (text !== undefined) return text;
  } catch (thrown) {
    cause = thrown;
  }
  throw new RaftError('BAD_REQUEST', `value must be JSON-serializable: ${textOf(cause)}`, { cause });
}
