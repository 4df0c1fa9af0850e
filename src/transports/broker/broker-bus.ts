import { isSameNodeId } from '../../core/node-id.ts';
import type { BusLink } from '../../runtime/health/bus-link.ts';
import type { RaftWarning } from '../../runtime/health/warnings.ts';
import type { Bus, BusListener } from '../bus/bus.ts';
import { type BusMessage, isAddressedTo } from '../bus/bus-message.ts';
import type { Broker } from './broker.ts';
import { BusDiagnosis, ignoredText } from './diagnosis.ts';
import { type Incoming, readIncoming, SIGNATURE_BYTES } from './format.ts';
import type { BusSecretOptions } from './options.ts';
import { describeOpenBus, type SigningSettings, signingSettingsOf } from './settings.ts';
import { type Codec, PLAIN, Signer } from './signer.ts';

const WARNING_INTERVAL_MS = 60_000;

/** The state of one start. */
interface Session {
  readonly local: string;
  readonly listener: BusListener;
  readonly codec: Codec;
  readonly diagnosis: BusDiagnosis;
  /** The incarnation id in this node's messages, once it has sent one. */
  process?: string;
}

/** A bus on a broker that carries text. It signs and verifies messages, and watches the node's own link. */
export class BrokerBus implements Bus {
  readonly link: BusLink;
  readonly #broker: Broker;
  readonly #signing: SigningSettings | null;
  readonly #openBusText: string | null;
  readonly #warnedAt = new Map<RaftWarning['code'], number>();
  #session: Session | null = null;

  /** @throws RaftError `BAD_OPTION` */
  constructor(broker: Broker, options: BusSecretOptions, scope = '') {
    this.#broker = broker;
    this.#signing = signingSettingsOf(options, scope);
    this.#openBusText = describeOpenBus(options, this.#signing);
    this.link = {
      hasSecret: this.#signing !== null,
      doubt: (silent) => this.#session?.diagnosis.doubt(silent) ?? null,
      mayBeRunning: (ip) => this.#session?.diagnosis.mayBeRunning(ip) ?? true,
      setElectionTimeout: (ms) => {
        if (this.#session !== null) this.#session.diagnosis.electionTimeoutMs = ms;
      },
    };
  }

  get maxMessageBytes(): number | undefined {
    const limit = this.#broker.maxMessageBytes;
    return limit === undefined || this.#signing === null ? limit : limit - SIGNATURE_BYTES;
  }

  async open(local: string, listener: BusListener): Promise<void> {
    const diagnosis = new BusDiagnosis(local, this.#broker.echoes, (message) =>
      this.#warn(listener, { code: 'CUT_OFF', message }),
    );
    const codec = this.#signing === null ? PLAIN : new Signer(this.#signing);
    const session: Session = { local, listener, codec, diagnosis };
    this.#session = session;
    await this.#broker.open(local, {
      onText: (text) => this.#onText(session, text),
      onUndeliverable: listener.onUndeliverable,
      onNoSubscriber: (ip) => this.#onNoSubscriber(session, ip),
      onProbe: () => diagnosis.link.onProbe(),
      onProbeEcho: () => diagnosis.link.onProof(),
      setFault: (text) => {
        diagnosis.brokerFault = text;
      },
      failed: listener.failed,
      warn: (warning) => this.#warn(listener, warning),
    });
    if (this.#openBusText !== null) listener.warn({ code: 'NO_AUTHENTICATION', message: this.#openBusText });
    for (const warning of this.#signing?.warnings ?? []) listener.warn(warning);
  }

  send(message: BusMessage): void {
    const session = this.#session;
    if (session === null) return;
    // Record the message first, because its echo can arrive synchronously.
    session.process = message.process;
    session.diagnosis.onSend(message);
    this.#broker.publish(session.codec.encode(message), message);
  }

  tick(): void {
    this.#session?.codec.forgetExpired?.();
    this.#session?.diagnosis.tick();
  }

  close(): Promise<void> {
    this.#session = null;
    return this.#broker.close();
  }

  #onText(session: Session, text: string): boolean {
    const incoming = readIncoming(text);
    if (incoming === null) return false;
    const { envelope } = incoming;
    const hasOwnId = isSameNodeId(envelope.from, session.local);
    if (hasOwnId && envelope.process === session.process) session.diagnosis.link.onEcho(envelope);
    // Another process with this node's id must be reported, whoever its message is for.
    else if (hasOwnId || isAddressedTo(envelope, session.local)) this.#deliver(session, incoming);
    return true;
  }

  /** A dropped message gets no reply. `UNAUTHORIZED` would promise that no copy of it had any effect. */
  #deliver({ codec, diagnosis, listener }: Session, incoming: Incoming): void {
    const { from } = incoming.envelope;
    const result = codec.decode(incoming);
    if (result === null) return;
    if ('message' in result) {
      diagnosis.onValidMessage(result.message);
      listener.onMessage(result.message);
      return;
    }
    diagnosis.ignored.add(from, result.reason);
    if (!result.isExpected)
      this.#warn(listener, { code: 'BAD_SIGNATURE', message: ignoredText(from, result.reason) });
  }

  /** Any publisher can imitate this report, so it must not fail a signed request. */
  #onNoSubscriber({ diagnosis, listener }: Session, ip: string): void {
    if (this.#signing === null) {
      diagnosis.link.onProof();
      listener.onUndeliverable(ip);
    } else listener.onPossiblyGone(ip);
  }

  /** Emits each code at most once a minute. Returns whether it has emitted this warning. */
  #warn(listener: BusListener, warning: RaftWarning): boolean {
    const now = performance.now();
    if (now - (this.#warnedAt.get(warning.code) ?? -Infinity) < WARNING_INTERVAL_MS) return false;
    this.#warnedAt.set(warning.code, now);
    listener.warn(warning);
    return true;
  }
}
