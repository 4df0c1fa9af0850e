import { EventEmitter } from 'node:events';

export const PUBLIC = { schema: 'public' };

export const never = (): Promise<never> => new Promise(() => {});

/** Returns a function that rejects as `pg` does for the SQLSTATE or system error `code`. */
export const failing =
  (code: string | undefined, message = `error ${code}`) =>
  (): Promise<never> =>
    Promise.reject(Object.assign(new Error(message), { code }));

/** A fake `pg` client that needs no server. It answers as if raftbeat's table exists and is empty. */
export class FakeClient extends EventEmitter {
  readonly queries: string[] = [];
  readonly connection: { stream: { destroy(): void } } | undefined;
  readonly native: object | undefined;
  readonly pipeline: boolean;
  readonly settings: object;
  isEnded = false;
  isDestroyed = false;
  readyForQuery = true;
  status: string | null = 'I';
  readonly #pool: FakePool;

  constructor(pool: FakePool, settings: object) {
    super();
    this.#pool = pool;
    this.settings = settings;
    const destroy = (): void => void Object.assign(this, { isDestroyed: true });
    this.connection = pool.isNative ? undefined : { stream: { destroy } };
    this.native = pool.isNative ? {} : undefined;
    this.pipeline = 'pipeline' in settings;
    pool.clients.push(this);
  }

  connect(): Promise<unknown> {
    this.#pool.logins++;
    return this.#pool.logIn(this);
  }

  query(text: string): Promise<unknown>;
  query(text: string, callback: (error: unknown, result?: unknown) => void): void;
  query(text: string, callback?: (error: unknown, result?: unknown) => void): unknown {
    const result = this.#run(text);
    if (callback === undefined) return result;
    return void result.then((value) => callback(null, value), callback);
  }

  async #run(text: string): Promise<unknown> {
    this.queries.push(text);
    await this.#pool.answer(this, text);
    return { rows: [] };
  }

  getTransactionStatus(): string | null {
    return this.status;
  }

  async end(): Promise<void> {
    this.isEnded = true;
  }
}

/** A fake `pg` pool without `connect`, so that every query needs a connection outside the pool. */
export class FakePool extends EventEmitter {
  readonly clients: FakeClient[] = [];
  readonly Client: new (
    settings: object,
  ) => FakeClient;
  readonly options: object;
  isNative = false;
  logins = 0;
  logIn: (client: FakeClient) => Promise<unknown> = async () => {};
  answer: (client: FakeClient, text: string) => unknown = () => {};

  constructor(options: object = {}) {
    super();
    this.options = options;
    this.Client = FakeClient.bind(null, this);
  }

  get open(): FakeClient[] {
    return this.clients.filter(({ isEnded }) => !isEnded);
  }

  query(): never {
    throw new Error('unused');
  }
}

/**
 * A fake `pg` pool whose `connect` returns clients. It reuses a client unless the client was released as
 * broken.
 */
export class LendingPool extends FakePool {
  readonly idle: FakeClient[] = [];
  /** The number of times that the pool was asked for a client. */
  requests = 0;
  /** Runs before the pool hands out a client. It can delay or fail the request. */
  beforeLending: () => unknown = () => {};
  /** Runs after the `acquire` event, before the caller receives the client. */
  afterLending: (client: FakeClient) => unknown = () => {};

  get idleCount(): number {
    return this.idle.length;
  }

  async connect(): Promise<FakeClient> {
    this.requests++;
    await this.beforeLending();
    const client = this.idle.pop() ?? new FakeClient(this, this.options);
    this.emit('acquire', client);
    this.afterLending(client);
    const release = (isBroken = false): void => void (isBroken ? client.end() : this.idle.push(client));
    return Object.assign(client, { release });
  }
}

/** Makes the pool's server reject each statement on raftbeat's table until it has been created. */
export function withoutTable<Pool extends FakePool>(pool: Pool): Pool {
  let exists = false;
  pool.answer = (_, text) => {
    exists ||= text.includes('CREATE TABLE');
    return !exists && text.includes('raftbeat_records') && failing('42P01')();
  };
  return pool;
}
