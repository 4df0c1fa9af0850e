import { EventEmitter } from 'node:events';

/** A fake `pg` client that needs no server. It answers as if the table of records exists and is empty. */
export class FakeClient extends EventEmitter {
  readonly queries: string[] = [];
  readonly connection: { stream: { destroy(): void } } | undefined;
  readonly settings: object;
  isEnded = false;
  isDestroyed = false;
  readonly #pool: FakePool;

  constructor(pool: FakePool, settings: object) {
    super();
    this.#pool = pool;
    this.settings = settings;
    const destroy = (): void => void Object.assign(this, { isDestroyed: true });
    this.connection = pool.isNative ? undefined : { stream: { destroy } };
    pool.clients.push(this);
  }

  connect(): Promise<unknown> {
    this.#pool.logins++;
    return this.#pool.logIn(this);
  }

  async query(text: string): Promise<unknown> {
    this.queries.push(text);
    await this.#pool.answer(this, text);
    return { rows: text.includes('to_regclass') ? [{ found: 'public' }] : [] };
  }

  async end(): Promise<void> {
    this.isEnded = true;
  }
}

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
