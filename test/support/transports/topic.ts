import { PubSubTransport, type PubSubTransportOptions } from 'raftbeat/pubsub';

export type OnMessage = Parameters<PubSubTransportOptions['subscribe']>[0];

/** Hands a message to one subscriber. `isEcho` says whether that subscriber sent it. */
export type Deliver = (onMessage: OnMessage, text: string, isEcho: boolean) => unknown;

/** One topic of an in-memory message bus. */
export class Topic {
  readonly published: string[] = [];
  readonly subscribers = new Set<OnMessage>();
  readonly #deliver: Deliver;

  constructor(deliver: Deliver = (onMessage, text) => onMessage(text)) {
    this.#deliver = deliver;
  }

  transport(options: Partial<PubSubTransportOptions> = {}): PubSubTransport {
    let own: OnMessage | undefined;
    return new PubSubTransport({
      publish: (text) => {
        this.published.push(text);
        for (const each of this.subscribers) this.#deliver(each, text, each === own);
      },
      subscribe: (onMessage) => {
        own = onMessage;
        this.subscribers.add(onMessage);
        return () => this.subscribers.delete(onMessage);
      },
      ...options,
    });
  }

  /** Delivers something that no node has published. */
  inject(body: unknown): void {
    for (const onMessage of this.subscribers) onMessage(body as string);
  }
}
