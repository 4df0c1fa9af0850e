import { RaftError, shortText, textOf } from '../../core/errors.js';
import { checkIp, checkMember } from '../../core/membership.js';
import type { RegistryLimits } from '../../core/registry/limits.js';
import type { MemberChange } from '../../core/registry/members.js';
import type { WriteReply } from '../../core/registry/messages.js';
import { ORIGINAL_STORE } from '../../core/registry/store-binding.js';
import type { Revision } from '../../core/revision.js';
import { checkUnknownOptions } from '../../runtime/unknown-options.js';
import { decodeReadReply, isUserKey, USER_KEY } from '../../wire/data.js';
import { decodePeerReply } from '../../wire/decode.js';
import { MESSAGE_FRAME_BYTES } from '../../wire/limits.js';
import { isShort, parsed } from '../../wire/parse-json.js';
import type { Driver } from '../driver.js';
import { Forwarder, otherLeader } from './forwarder.js';
import { type Datum, toDatum } from './watchers.js';

/** Options of a write. */
export interface WriteOptions {
  /** Write only if the key still has this timestamp; with 0, only if there is no such key. @default write in any case */
  readonly ifTimestamp?: number;
}

/** Options of a new peer. */
export interface AddPeerOptions {
  /** Members with the highest priority stand for election first; 0 never leads. An integer from 0 to 1000. @default 1 */
  readonly priority?: number;
}

/** A committed write. */
export interface Published {
  readonly key: string;
  /** The number of this change of the key: use it as `ifTimestamp` of the next one. */
  readonly timestamp: number;
  /** The batch that contains it. */
  readonly revision: Revision;
}

/** Writes and linearizable reads of one run of a node: on this peer if it leads, else through the leader. */
export class RegistryClient {
  readonly #driver: Driver;
  readonly #limits: RegistryLimits;
  readonly #forwarder: Forwarder;

  constructor(driver: Driver, limits: RegistryLimits) {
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

  async read(key: string): Promise<Datum | null> {
    const leader = otherLeader(this.#driver.core.peers);
    const { datum } =
      leader === null
        ? await this.#driver.read(key)
        : decodeReadReply(await this.#driver.ask(leader.ip, { type: 'read', key }));
    return datum === null ? null : toDatum(datum);
  }

  /** Sends along what the new peer said of itself, so that only this very process is added. */
  async addPeer(ip: string, { priority = 1, ...unknown }: AddPeerOptions = {}): Promise<void> {
    checkUnknownOptions('addPeer', unknown);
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
    const leader = otherLeader(peers);
    if (leader === null) await this.#driver.changeMembers({ change, term: peers.self.term });
    else await this.#forwarder.changeMembers(change, leader);
  }

  async #write(
    key: string,
    value: string | null,
    { ifTimestamp, ...unknown }: WriteOptions,
  ): Promise<WriteReply> {
    checkUnknownOptions(value === null ? 'remove' : 'publish', unknown, { ifTimestamp });
    if (ifTimestamp !== undefined && !(Number.isSafeInteger(ifTimestamp) && ifTimestamp >= 0)) {
      const message = `ifTimestamp must be a non-negative integer, got ${shortText(ifTimestamp)}`;
      throw new RaftError('BAD_REQUEST', message);
    }
    const write = ifTimestamp === undefined ? { key, value } : { key, value, ifTimestamp };
    if (otherLeader(this.#driver.core.peers) !== null) return this.#forwarder.write(write);
    const [reply] = await Promise.all(this.#driver.write([write]));
    return reply as WriteReply;
  }

  #checkKey(key: string): void {
    const { maxKeyLength } = this.#limits;
    if (!isUserKey(key)) throw new RaftError('BAD_REQUEST', `key: expected ${USER_KEY}`);
    if (key.length > maxKeyLength)
      throw tooLarge(`key is ${key.length} characters long; the limit is ${maxKeyLength}`);
  }

  #toJson(key: string, value: unknown): string {
    const text = stringify(value);
    const { maxValueLength } = this.#limits;
    if (text.length > maxValueLength)
      throw tooLarge(`value is ${text.length} characters long as JSON; the limit is ${maxValueLength}`);
    this.#checkBytes(key + text);
    // The leader would refuse it from this peer, so a leader refuses it from itself, too.
    if (isShort(text) || parsed(text) !== null) return text;
    throw tooLarge(
      'value is too complex: it is nested too deeply, or has too many property names, arrays, objects or short strings',
    );
  }

  /** Refuses a value that the leader could not send to its followers: trying to would cost it its leadership. */
  #checkBytes(text: string): void {
    const { maxRequestBytes } = this.#driver.options.transport;
    if (maxRequestBytes === undefined) return;
    const most = maxRequestBytes - MESSAGE_FRAME_BYTES;
    const bytes = new TextEncoder().encode(JSON.stringify(text)).length;
    if (bytes <= most) return;
    throw tooLarge(`key and value need ${bytes} bytes, which exceeds the transport's limit of ${most}`);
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
