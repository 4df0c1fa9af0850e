/** The nesting limit. It allows 100 levels for a datum's value, plus the enclosing message. */
const MAX_DEPTH = 110;
/**
 * Limits the density of objects and arrays: the input must have at least this many characters per object or
 * array. Even dense input, such as an array of number pairs, meets this requirement.
 */
const MIN_LENGTH = 5;
/**
 * The approximate limit on distinct property names. Parsing a new name costs far more than parsing a value.
 */
const MAX_NAMES = 20_000;
/** The maximum length of a property name. */
const MAX_NAME_LENGTH = 65_536;
/**
 * The limit on short strings, excluding property names. V8 interns short strings, and garbage-collecting a
 * million of them at once pauses the process for 60 ms.
 */
const MAX_SHORT_STRINGS = 250_000;
const SHORT_LENGTH = 10;

const [QUOTE, COMMA, COLON, BACKSLASH] = [34, 44, 58, 92] as const;
const [OPEN_LIST, CLOSE_LIST, OPEN, CLOSE] = [91, 93, 123, 125] as const;
const BLANK = /^[ \t\n\r]*$/;

/**
 * Parses JSON incrementally, yielding after each part. Rejects pathological input, which can take a hundred
 * times the CPU or memory of a normal message.
 *
 * @param partLength the approximate number of characters per part; Infinity never yields
 * @throws SyntaxError if the input is invalid or exceeds a complexity limit
 */
export function* readLongJson(text: string, partLength: number): Generator<void, unknown> {
  const containers = new ContainerStack(text, partLength);
  const strings = new StringCounter(text);
  let [from, stop, isInString] = [0, partLength, false];
  for (let at = 0; at < text.length; at++) {
    if (at >= stop) {
      stop = at + partLength;
      yield;
    }
    if (isInString) {
      at = text.indexOf('"', at);
      if (at < 0) throw new SyntaxError('unterminated string');
      isInString = isEscaped(text, at);
      if (!isInString) strings.add(from, at);
      continue;
    }
    const code = text.charCodeAt(at);
    if (code === QUOTE) {
      isInString = true;
      from = at + 1;
    } else if (code === COLON) strings.markAsKey();
    else if (code === COMMA) containers.comma(at);
    else if (code === OPEN_LIST || code === OPEN) containers.open(at);
    else if ((code === CLOSE_LIST || code === CLOSE) && containers.close(at)) stop = at + 1;
  }
  return containers.value();
}

/** The arrays and objects that enclose the current position. */
class ContainerStack {
  readonly #text: string;
  readonly #partLength: number;
  readonly #outer: Container[] = [];
  /** The innermost container. The top level is treated as the contents of an array. */
  #inner: Container;
  #opened = 0;

  constructor(text: string, partLength: number) {
    this.#text = text;
    this.#partLength = partLength;
    this.#inner = new Container(text, -1);
  }

  open(at: number): void {
    if (++this.#opened * MIN_LENGTH > this.#text.length) throw new SyntaxError('too many objects and arrays');
    if (this.#outer.length === MAX_DEPTH) throw new SyntaxError(`nested deeper than ${MAX_DEPTH}`);
    this.#outer.push(this.#inner);
    this.#inner = new Container(this.#text, at);
  }

  comma(at: number): void {
    this.#inner.comma(at, this.#partLength);
  }

  /**
   * Closes the innermost container. If the container is longer than `partLength`, parses it immediately and
   * returns true.
   */
  close(at: number): boolean {
    const closed = this.#inner;
    const parent = this.#outer.pop();
    if (parent === undefined || !closed.isClosedAt(at)) throw new SyntaxError('unmatched closing bracket');
    const isLong = at - closed.start > this.#partLength;
    if (isLong) parent.addLongItem(closed, at);
    this.#inner = parent;
    return isLong;
  }

  value(): unknown {
    if (this.#outer.length > 0) throw new SyntaxError('unterminated array or object');
    const values = this.#inner.end(this.#text.length) as unknown[];
    if (values.length !== 1) throw new SyntaxError('expected exactly one top-level value');
    return values[0];
  }
}

/** An array or object under construction. Short items are parsed in batches, and long ones separately. */
class Container {
  readonly start: number;
  readonly #text: string;
  readonly #value: unknown[] | object;
  /** The offset at which this container's unparsed text starts. */
  #part: number;
  /** The offset of the last item in the unparsed text. */
  #item: number;
  /** Whether the unparsed part comes directly after a separately parsed item. */
  #followsLongItem = false;

  constructor(text: string, start: number) {
    this.#text = text;
    this.start = start;
    this.#value = text.charCodeAt(start) === OPEN ? {} : [];
    this.#part = start + 1;
    this.#item = start + 1;
  }

  isClosedAt(at: number): boolean {
    return this.#text.charCodeAt(at) === (Array.isArray(this.#value) ? CLOSE_LIST : CLOSE);
  }

  comma(at: number, partLength: number): void {
    if (this.#followsLongItem || at - this.#part > partLength) this.#parse(at);
    this.#item = at + 1;
  }

  /** Appends the long item `inner`, which ends at `at`. */
  addLongItem(inner: Container, at: number): void {
    if (this.#followsLongItem) throw new SyntaxError('missing comma between items');
    if (this.#item > this.#part) this.#parse(this.#item - 1);
    const [name] = Object.keys(this.#read(`${this.#text.slice(this.#item, inner.start)}""`)) as [string];
    const value = inner.end(at);
    if (Array.isArray(this.#value)) this.#value.push(value);
    else setOwn(this.#value, name, value);
    this.#part = at + 1;
    this.#followsLongItem = true;
  }

  /** Parses the remainder up to `at` and returns the complete value. */
  end(at: number): unknown[] | object {
    this.#parse(at);
    return this.#value;
  }

  #parse(at: number): void {
    const text = this.#text.slice(this.#part, at);
    const isBlank = BLANK.test(text);
    const isAll = this.#part === this.start + 1 && this.#text.charCodeAt(at) !== COMMA;
    if (isBlank !== this.#followsLongItem && !(isBlank && isAll))
      throw new SyntaxError('missing or unexpected comma');
    if (!isBlank) this.#add(this.#read(text));
    this.#part = at + 1;
    this.#followsLongItem = false;
  }

  #read(items: string): unknown[] | object {
    return JSON.parse(Array.isArray(this.#value) ? `[${items}]` : `{${items}}`);
  }

  #add(items: unknown[] | object): void {
    if (Array.isArray(this.#value)) for (const item of items as unknown[]) this.#value.push(item);
    else for (const [name, value] of Object.entries(items)) setOwn(this.#value, name, value);
  }
}

/** Sets an own property. As in `JSON.parse`, `__proto__` is treated as an ordinary property name. */
function setOwn(target: object, name: string, value: unknown): void {
  if (name !== '__proto__') (target as Record<string, unknown>)[name] = value;
  else Object.defineProperty(target, name, { value, writable: true, enumerable: true, configurable: true });
}

function isEscaped(text: string, at: number): boolean {
  let backslashes = 0;
  while (text.charCodeAt(at - 1 - backslashes) === BACKSLASH) backslashes++;
  return backslashes % 2 === 1;
}

/**
 * Counts the short strings and the distinct property names in a JSON document. Names are told apart by their
 * hash. The hash function is randomized, so that an attacker cannot evade the limit on names by choosing
 * names that collide.
 */
class StringCounter {
  static readonly #factor = Math.floor(Math.random() * 2 ** 31) * 2 + 1;
  readonly #text: string;
  readonly #seen = new Uint8Array(65_536);
  #names = 0;
  #short = 0;
  /** The start offset of the last string. */
  #from = 1;
  /**
   * The end offset of the last string. It is less than `#from` before the first string has been added, and
   * after `markAsKey` has counted the last string as a property name.
   */
  #to = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** Counts the string between the quotes at `from - 1` and `to`. */
  add(from: number, to: number): void {
    this.#from = from;
    this.#to = to;
    if (this.#isShort && ++this.#short > MAX_SHORT_STRINGS) throw new SyntaxError('too many short strings');
  }

  /** Reclassifies the last string as a property name. */
  markAsKey(): void {
    const length = this.#to - this.#from;
    if (length < 0) throw new SyntaxError('missing property name before a colon');
    if (length > MAX_NAME_LENGTH) throw new SyntaxError('property name is too long');
    if (this.#isShort) this.#short--;
    const bucket = this.#hash() >>> 16;
    this.#to = this.#from - 1;
    if (this.#seen[bucket] === 1) return;
    this.#seen[bucket] = 1;
    if (++this.#names > MAX_NAMES) throw new SyntaxError('too many distinct property names');
  }

  get #isShort(): boolean {
    return this.#to - this.#from <= SHORT_LENGTH;
  }

  #hash(): number {
    let hash = this.#to - this.#from;
    for (let at = this.#from; at < this.#to; at++) {
      hash = Math.imul(hash + this.#text.charCodeAt(at), StringCounter.#factor);
      hash ^= hash >>> 15;
    }
    return hash;
  }
}
