import { RaftError } from '../../core/errors.js';
import type { RaftWarning } from '../../runtime/health/warnings.js';
import { parseJson } from '../../wire/parse-json.js';
import { subscribeWithTimeout } from '../shared/broker.js';
import { type Bus, type BusListener, type BusMessage, isBusMessage } from '../shared/bus.js';
import type { PubSubTransportOptions } from './options.js';
import { Publisher } from './publisher.js';

const WARNING_INTERVAL_MS = 60_000;
/** How long each step of a shutdown waits for the client. */
const CLOSE_STEP_MS = 500;

const UNREADABLE =
  "the transport ignored a message that it could not read. Check that subscribe passes only the message's body to onMessage, as a string or bytes, and that nothing else publishes to the cluster's topic";

/** The state of one start. */
interface Session {
  readonly listener: BusListener;
  readonly publisher: Publisher;
}

/**
 * A bus on one topic of the application's client. It publishes nothing but the JSON of a `BusMessage`, so it
 * can share the topic with a `BroadcastTransport` whose channel parses every message.
 */
export class TopicBus implements Bus {
  readonly maxMessageBytes: number | undefined;
  readonly #options: PubSubTransportOptions;
  readonly #encoder = new TextEncoder();
  readonly #decoder = new TextDecoder('utf-8', { fatal: true });
  readonly #warnedAt = new Map<RaftWarning['code'], number>();
  readonly #unsubscribes: (() => unknown)[] = [];
  #session: Session | null = null;

  constructor(options: PubSubTransportOptions) {
    this.#options = options;
    this.maxMessageBytes = options.maxMessageBytes;
  }

  async open(_local: string, listener: BusListener): Promise<void> {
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

  send(message: BusMessage): void {
    const session = this.#session;
    if (session === null) return;
    const text = JSON.stringify(message);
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
    const message = this.#parse(body);
    if (isBusMessage(message)) session.listener.onMessage(message);
    else this.#warn(session, { code: 'BAD_MESSAGE', message: UNREADABLE });
  }

  #parse(body: string | Uint8Array | ArrayBuffer): unknown {
    try {
      return parseJson(typeof body === 'string' ? body : this.#decoder.decode(body));
    } catch {
      // The error is not reported, because it quotes the message, which may be private.
      return null;
    }
  }

  #warn(session: Session, warning: RaftWarning): void {
    const now = performance.now();
    const isRecent = now - (this.#warnedAt.get(warning.code) ?? -Infinity) < WARNING_INTERVAL_MS;
    if (isRecent || this.#session !== session) return;
    this.#warnedAt.set(warning.code, now);
    session.listener.warn(warning);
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
