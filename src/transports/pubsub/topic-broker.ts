import { RaftError } from '../../core/errors.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import { type Broker, type BrokerListener, subscribeWithTimeout } from '../broker/broker.ts';
import type { BusMessage } from '../bus/bus-message.ts';
import type { PubSubTransportOptions } from './options.ts';
import { Publisher } from './publisher.ts';

/** How long each step of a shutdown waits for the client. */
const CLOSE_STEP_MS = 500;

const UNREADABLE =
  "the transport ignored a message that it could not read. Check that subscribe passes only the message's body to onMessage, as a string or bytes, and that nothing else publishes to the cluster's topic";

/** The state of one start. */
interface Session {
  readonly listener: BrokerListener;
  readonly publisher: Publisher;
}

/**
 * One topic of the application's client. Only JSON is published there, so a `BroadcastTransport` whose channel
 * parses every message can share the topic.
 */
export class TopicBroker implements Broker {
  readonly echoes = 'unknown';
  readonly maxMessageBytes: number | undefined;
  readonly #options: PubSubTransportOptions;
  readonly #encoder = new TextEncoder();
  readonly #decoder = new TextDecoder('utf-8', { fatal: true });
  readonly #unsubscribes: (() => unknown)[] = [];
  #session: Session | null = null;

  constructor(options: PubSubTransportOptions) {
    this.#options = options;
    this.maxMessageBytes = options.maxMessageBytes;
  }

  async open(_local: string, listener: BrokerListener): Promise<void> {
    const publisher = new Publisher(
      (text) => this.#options.publish(text),
      (message) => this.#warn(session, { code: 'SEND_FAILED', message }),
    );
    const session: Session = { listener, publisher };
    this.#session = session;
    await subscribeWithTimeout(
      () => this.#subscribe(session),
      () => this.close(),
    );
  }

  publish(text: string, message: BusMessage): void {
    const session = this.#session;
    if (session === null) return;
    const limit = this.maxMessageBytes;
    if (limit === undefined || this.#encoder.encode(text).length <= limit) {
      session.publisher.publish(text);
      return;
    }
    const reason = `a message was not published, because it exceeds maxMessageBytes (${limit})`;
    if (canReject(message)) throw new RaftError('TOO_LARGE', reason);
    this.#warn(session, { code: 'SEND_FAILED', message: reason });
  }

  async close(): Promise<void> {
    const session = this.#session;
    if (session === null) return;
    this.#session = null;
    await waitBriefly(() => session.publisher.close());
    await this.#unsubscribe();
  }

  async #subscribe(session: Session): Promise<void> {
    const unsubscribe = await this.#options.subscribe((body) => this.#onMessage(session, body));
    if (typeof unsubscribe !== 'function')
      throw new RaftError(
        'BAD_OPTION',
        `subscribe must return a function that unsubscribes, but its result has the type ${typeof unsubscribe}`,
      );
    this.#unsubscribes.push(unsubscribe);
    // The start may have timed out. If another has begun, leave this subscription to its `close`: MQTT
    // unsubscribes the whole connection, which would also end the new subscription.
    if (this.#session === null) await this.#unsubscribe();
  }

  async #unsubscribe(): Promise<void> {
    await Promise.all(this.#unsubscribes.splice(0).map(waitBriefly));
  }

  #onMessage(session: Session, body: string | Uint8Array | ArrayBuffer): void {
    if (this.#session !== session) return;
    if (!session.listener.onText(this.#decode(body)))
      this.#warn(session, { code: 'BAD_MESSAGE', message: UNREADABLE });
  }

  /** Returns an empty string if `body` is not text. */
  #decode(body: string | Uint8Array | ArrayBuffer): string {
    try {
      return typeof body === 'string' ? body : this.#decoder.decode(body);
    } catch {
      return '';
    }
  }

  #warn(session: Session, warning: RaftWarning): void {
    if (this.#session === session) session.listener.warn(warning);
  }
}

/** Whether the sender handles an exception. Nothing would catch one for a control frame or an error reply. */
function canReject({ frame }: BusMessage): boolean {
  return frame.q !== undefined || (frame.a !== undefined && Object(frame.m).code === undefined);
}

/** Runs one step of a shutdown, which a broken client must neither block nor fail. */
async function waitBriefly(step: () => unknown): Promise<void> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  await new Promise((resolve, reject) => {
    timer = setTimeout(resolve, CLOSE_STEP_MS);
    Promise.resolve(step()).then(resolve, reject);
  }).catch(() => {});
  clearTimeout(timer);
}
