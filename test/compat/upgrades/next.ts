import {
  type BroadcastOptions,
  RaftNode,
  type RaftNodeOptions,
  type RaftReply,
  type RaftRequest,
  type Receive,
  type RequestOptions,
  type Transport,
} from 'raftbeat';

/** Counts the replies to unknown request types. */
export type Refusals = Map<string, number>;

/** Adds unknown fields to every object in a message. */
function withMore<Message>(message: Message): Message {
  if (Array.isArray(message)) return message.map(withMore) as Message;
  if (typeof message !== 'object' || message === null) return message;
  const fields = Object.entries(message).map(([name, value]) => [name, withMore(value)]);
  return { ...Object.fromEntries(fields), later: 1, newer: { list: [{ deep: true }] }, empty2: null };
}

/** Emulates a future version: adds fields to every message and occasionally sends an unknown request type. */
class NextTransport implements Transport {
  readonly #transport: Transport;
  readonly #refusals: Refusals;
  readonly broadcast?: NonNullable<Transport['broadcast']>;

  constructor(transport: Transport, refusals: Refusals) {
    this.#transport = transport;
    this.#refusals = refusals;
    if (transport.broadcast !== undefined)
      this.broadcast = (to, request, options: BroadcastOptions) =>
        transport.broadcast?.(to, withMore(request), options);
  }

  start(local: string, receive: Receive): Promise<void> {
    return this.#transport.start(local, async (request, from, gone) =>
      withMore(await receive(request, from, gone)),
    );
  }

  request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown> {
    if (request.type === 'vote') {
      this.#try(to, { type: 'gossip', rumours: [] }, options);
      this.#try(to, { ...request, v: 2 }, options);
    }
    return this.#transport.request(to, withMore(request), options);
  }

  stop(): Promise<void> {
    return this.#transport.stop();
  }

  #try(to: string, request: object, options: RequestOptions): void {
    this.#transport.request(to, request as RaftRequest, options).then(
      (reply) => {
        const { code = 'none' } = reply as RaftReply & { readonly code?: string };
        this.#refusals.set(code, (this.#refusals.get(code) ?? 0) + 1);
      },
      () => {}, // It was lost.
    );
  }
}

/** Returns a node class that emulates a future version and records rejections in `refusals`. */
export function nextVersion(refusals: Refusals): new (options: RaftNodeOptions) => RaftNode {
  return class extends RaftNode {
    constructor({ transport, ...options }: RaftNodeOptions) {
      super({ ...options, ...(transport && { transport: new NextTransport(transport, refusals) }) });
    }
  };
}
