import { RaftError, type RaftErrorCode, shortText } from '../core/errors.ts';
import { MAX_IP_LENGTH } from '../core/membership.ts';
import type { NacosValue } from '../core/nacos/messages.ts';
import type { PeerSnapshot, PeerState } from '../core/peer.ts';
import { MAX_MS } from '../core/timing.ts';
import { GROUP_NAME, isGroupName } from './limits.ts';

const STATES: readonly PeerState[] = ['FOLLOWER', 'CANDIDATE', 'LEADER'];

/** The nesting limit for a datum's value, which keeps `JSON.stringify` from overflowing the stack. */
const MAX_DEPTH = 100;

/** Validating accessors for an untrusted object. Inherited and unknown properties are ignored. */
export class Fields {
  readonly #source: object;
  readonly #name: string;
  readonly #code: RaftErrorCode;
  readonly #parent: Fields | null;
  readonly #item: number | null;

  /**
   * @param parent the enclosing object. The path in an error message is built from `parent`, `name` and the
   *   array index `item`
   */
  constructor(
    source: unknown,
    name: string,
    code: RaftErrorCode,
    parent: Fields | null = null,
    item: number | null = null,
  ) {
    this.#source = source as object;
    this.#name = name;
    this.#code = code;
    this.#parent = parent;
    this.#item = item;
    if (typeof source === 'object' && source !== null && !Array.isArray(source)) return;
    throw new RaftError(code, `${this.#path}: expected an object, got ${shortText(source)}`);
  }

  /** Whether the field is present. Null counts as absent, as in Nacos JSON. */
  has(name: string): boolean {
    return this.#value(name) !== undefined;
  }

  integer(name: string, max: number = Number.MAX_SAFE_INTEGER): number {
    const value = this.#value(name);
    if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0 && value <= max) return value;
    throw this.invalid(name, `an integer from 0 to ${max}`, value);
  }

  number(
    name: string,
    min: number = -Number.MAX_SAFE_INTEGER,
    max: number = Number.MAX_SAFE_INTEGER,
  ): number {
    const value = this.#value(name);
    if (typeof value === 'number' && value >= min && value <= max) return value;
    throw this.invalid(name, `a number from ${min} to ${max}`, value);
  }

  boolean(name: string): boolean {
    const value = this.#value(name);
    if (typeof value === 'boolean') return value;
    throw this.invalid(name, 'true or false', value);
  }

  text(name: string, maxLength: number): string {
    const value = this.#value(name);
    if (typeof value === 'string' && value.length <= maxLength) return value;
    throw this.invalid(name, `a string of at most ${maxLength} characters`, value);
  }

  ip(name: string): string {
    const value = this.#value(name);
    if (typeof value === 'string' && value.length <= MAX_IP_LENGTH && /^[^\s\p{Cc}]+$/u.test(value))
      return value;
    throw this.invalid(
      name,
      `a node id such as 'host:port' (1 to ${MAX_IP_LENGTH} characters, no whitespace)`,
      value,
    );
  }

  group(name: string): string {
    const value = this.#value(name);
    if (isGroupName(value)) return value;
    throw this.invalid(name, GROUP_NAME, value);
  }

  state(name: string): PeerState {
    const value = this.#value(name);
    if (STATES.includes(value as PeerState)) return value as PeerState;
    throw this.invalid(name, `one of ${STATES}`, value);
  }

  texts(name: string, maxItems: number, maxLength: number): readonly string[] {
    const value = this.#value(name);
    const isText = (item: unknown): item is string => typeof item === 'string' && item.length <= maxLength;
    // `Array.from` fills the holes of a sparse array, which `every` would skip.
    if (Array.isArray(value) && value.length <= maxItems && Array.from(value).every(isText)) return value;
    throw this.invalid(
      name,
      `an array of at most ${maxItems} strings of up to ${maxLength} characters each`,
      value,
    );
  }

  json(name: string): NacosValue {
    const value = this.#value(name);
    if (isJsonObject(value) && isJson(value, MAX_DEPTH)) return value;
    throw this.invalid(name, `a JSON object nested at most ${MAX_DEPTH} levels deep`, value);
  }

  object(name: string): Fields {
    return new Fields(this.#value(name), name, this.#code, this);
  }

  list<T>(name: string, maxLength: number, read: (fields: Fields) => T): readonly T[] {
    const items = this.items(name, maxLength);
    const all: T[] = [];
    // Use a loop, because `map` would skip the holes of a sparse array.
    for (let at = 0; at < items.length; at++)
      all.push(read(new Fields(items[at], name, this.#code, this, at)));
    return all;
  }

  /** Returns an array without validating its items. */
  items(name: string, maxLength: number): readonly unknown[] {
    const value = this.#value(name);
    if (Array.isArray(value) && value.length <= maxLength) return value;
    throw this.invalid(name, `an array of at most ${maxLength} items`, value);
  }

  /** Reads an array as `list` does, but replaces each invalid item with null. */
  lenientList<T>(name: string, maxLength: number, read: (fields: Fields) => T): readonly (T | null)[] {
    return Array.from(this.items(name, maxLength), (item: unknown) => {
      try {
        return read(new Fields(item, name, this.#code));
      } catch (error) {
        if (!(error instanceof RaftError)) throw error;
        return null;
      }
    });
  }

  #value(name: string): unknown {
    if (!Object.hasOwn(this.#source, name)) return undefined;
    return (this.#source as Record<string, unknown>)[name] ?? undefined;
  }

  /** The path of this object within the message. It is computed lazily, because only errors need it. */
  get #path(): string {
    const path = this.#parent === null ? this.#name : `${this.#parent.#path}.${this.#name}`;
    return this.#item === null ? path : `${path}[${this.#item}]`;
  }

  invalid(name: string, expected: string, actual: unknown): RaftError {
    if (ArrayBuffer.isView(this.#source))
      return new RaftError(this.#code, `${this.#path}: expected an object, got undecoded bytes`);
    return new RaftError(this.#code, `${this.#path}.${name}: expected ${expected}, got ${shortText(actual)}`);
  }
}

export function readPeer(fields: Fields): PeerSnapshot {
  return {
    ip: fields.ip('ip'),
    voteFor: fields.has('voteFor') ? fields.ip('voteFor') : null,
    term: fields.integer('term'),
    leaderDueMs: fields.number('leaderDueMs', -MAX_MS, MAX_MS),
    heartbeatDueMs: fields.number('heartbeatDueMs', -MAX_MS, MAX_MS),
    state: fields.state('state'),
  };
}

function isJsonObject(value: unknown): value is NacosValue {
  if (typeof value !== 'object' || value === null) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  // The last condition accepts a plain object from another realm, which is what structuredClone returns under
  // Jest.
  return prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null;
}

/**
 * Whether `value` is JSON nested at most `depth` levels deep. A value may contain hundreds of thousands of
 * objects, so this function avoids allocations and calls `hasOwn` only for an invalid property.
 */
function isJson(value: unknown, depth: number): boolean {
  if (typeof value === 'number') return Number.isFinite(value);
  if (value === null || typeof value === 'string' || typeof value === 'boolean') return true;
  if (depth === 0) return false;
  if (Array.isArray(value)) {
    for (let at = 0; at < value.length; at++) if (!isJson(value[at], depth - 1)) return false;
    return true;
  }
  if (!isJsonObject(value)) return false;
  for (const name in value) if (!isJson(value[name], depth - 1) && Object.hasOwn(value, name)) return false;
  return true;
}
