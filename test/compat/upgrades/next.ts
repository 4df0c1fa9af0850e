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

/** Counts the replies to unknown request types, by error code. */
export type Rejections = Map<string, number>;

/** Adds unknown fields to every object in a message. */
function withUnknownFields<Message>(message: Message): Message {
  if (Array.isArray(message)) return message.map(withUnknownFields) as Message;
  if (typeof message !== 'object' || message === null) return message;
  const fields = Object.entries(message).map(([name, value]) => [name, withUnknownFields(value)]);
  return { ...Object.fromEntries(fields), later: 1, newer: { list: [{ deep: true }] }, empty2: null };
}

/** Emulates a future version: adds fields to every message and occasionally sends an unknown request type. */
class NextTransport implements Transport {
  readonly #transport: Transport;
  readonly #rejections: Rejections;
  readonly broadcast?: NonNullable<Transport['broadcast']>;

  constructor(transport: Transport, rejections: Rejections) {
    this.#transport = transport;
    this.#rejections = rejections;
    if (transport.broadcast !== undefined)
      this.broadcast = (to, request, options: BroadcastOptions) =>
        transport.broadcast?.(to, withUnknownFields(request), options);
  }

  start(local: string, receive: Receive): Promise<void> {
    return this.#transport.start(local, async (request, from, gone) =>
      withUnknownFields(await receive(request, from, gone)),
    );
  }

  request(to: string, request: RaftRequest, options: RequestOptions): Promise<unknown> {
    if (request.type === 'vote') {
      this.#sendUnknown(to, { type: 'gossip', rumours: [] }, options);
      this.#sendUnknown(to, { ...request, v: 2 }, options);
    }
    return this.#transport.request(to, withUnknownFields(request), options);
  }

  stop(): Promise<void> {
    return this.#transport.stop();
  }

  #sendUnknown(to: string, request: object, options: RequestOptions): void {
    this.#transport.request(to, request as RaftRequest, options).then(
      (reply) => {
        const { code = 'none' } = reply as RaftReply & { readonly code?: string };
        this.#rejections.set(code, (this.#rejections.get(code) ?? 0) + 1);
      },
      () => {}, // The simulated network may lose the request or its reply.
    );
  }
}

/**
 * Returns a node class that emulates a future version, which sends some requests that the current version
 * does not understand. The replies to those requests are counted in `rejections`.
 */
export function nextVersion(rejections: Rejections): new (options: RaftNodeOptions) => RaftNode {
  return class extends RaftNode {
    constructor({ transport, ...options }: RaftNodeOptions) {
      super({ ...options, ...(transport && { transport: new NextTransport(transport, rejections) }) });
    }
  };
}
