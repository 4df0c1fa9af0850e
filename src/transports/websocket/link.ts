import type { Duplex } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import type { RawData, WebSocket } from 'ws';
import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import type { Receive } from '../../runtime/transport.ts';
import { isShort, parseJsonIncrementally, tryParseJson } from '../../wire/parse-json.ts';
import { unreachable } from '../http/client-errors.ts';
import { type Frame, RpcChannel } from '../shared/rpc-channel.ts';
import type { MessageBudget } from './message-budget.ts';
import type { MessageSigner } from './message-signer.ts';

/**
 * The send buffer limit, as a multiple of the message size limit. If the buffer grows beyond this limit, the
 * peer is assumed to have stopped reading.
 */
const MAX_UNSENT = 4;
/** The maximum overhead of the frame envelope and signature. */
export const FRAME_BYTES = 128;
/** How many messages to handle before yielding to the event loop. */
const BATCH_SIZE = 250;
/** How long shutdown waits for in-flight replies, and again for the closing handshake, in ms. */
const GRACE_MS = 250;
/**
 * The first frame that the connecting side sends. It is empty, but its signature proves knowledge of the
 * secret.
 */
const AUTH_FRAME: Frame = {};
/** Close codes from RFC 6455, section 7.4.1. */
const GOING_AWAY = 1001;
const PROTOCOL_ERROR = 1002;

export interface LinkPeer {
  readonly ip: string;
  /** The incarnation id. This random id changes at each start, so that peers can detect a restart. */
  readonly process: string;
}

export interface LinkOptions {
  readonly peer: LinkPeer;
  readonly isDialed: boolean;
  readonly bodyLimitBytes: number;
  /** The underlying TCP or TLS socket. */
  readonly stream: Duplex;
  readonly budget: MessageBudget;
  readonly signer: MessageSigner | null;
  readonly receive: Receive;
}

/** One WebSocket between two nodes, carrying requests in both directions. */
export class Link extends RpcChannel {
  readonly peer: LinkPeer;
  readonly isDialed: boolean;
  /** Whether the peer has authenticated. Always true if there is no secret. */
  isAuthenticated: boolean;
  onEnd: () => void = () => {};
  /**
   * Called on the first validly signed frame. The upgrade request alone does not authenticate the peer,
   * because it could be a replay.
   */
  onAuthenticated: () => void = () => {};
  readonly #socket: WebSocket;
  readonly #options: LinkOptions;
  /** The number of liveness checks since the last message or pong. */
  #silentChecks = 0;
  #handledInBatch = 0;
  /**
   * The handlers that wait for a later event loop turn, because `BATCH_SIZE` was reached in the current turn.
   */
  readonly #waiting: (() => void)[] = [];
  /** The long messages that are waiting to be parsed. Parsing of the first message may already have begun. */
  readonly #unparsed: string[] = [];
  #marks = 0;

  constructor(socket: WebSocket, options: LinkOptions) {
    const { peer, receive } = options;
    super({ ip: peer.ip, receive, send: (frame) => this.#send(frame), detectsDisconnect: true });
    this.#socket = socket;
    this.#options = options;
    this.peer = peer;
    this.isDialed = options.isDialed;
    this.isAuthenticated = options.isDialed || options.signer === null;
    options.budget.add(this);
    this.#meterIncoming();
    socket.on('message', (data, isBinary) => this.#runInOrder(() => this.#onMessage(data, isBinary)));
    socket.on('pong', () => {
      this.#silentChecks = 0;
    });
    let cause: Error | undefined;
    // Every error is followed by 'close'.
    for (const source of [socket, options.stream]) {
      source.on('error', (error: Error) => {
        cause ??= error;
      });
    }
    socket.once('close', (code) => {
      this.#dropBuffers();
      this.end(unreachable(peer.ip, cause ?? new Error(`the WebSocket was closed with code ${code}`)));
      this.onEnd();
    });
    if (options.isDialed && options.signer !== null) this.#send(AUTH_FRAME);
  }

  get isOpen(): boolean {
    return this.#socket.readyState === this.#socket.OPEN;
  }

  /**
   * Sends a request without retrying.
   *
   * @throws RaftError `UNREACHABLE` if the connection closes before the reply; `ABORTED`;
   * `TOO_LARGE`
   */
  override ask(request: RaftRequest, signal: AbortSignal): Promise<unknown> {
    if (!this.isOpen) throw unreachable(this.peer.ip);
    return super.ask(request, signal);
  }

  /** Closes a superseded connection after its in-flight requests have finished. */
  retire(): void {
    this.whenCaughtUp(() => this.#endWhenIdle());
  }

  /**
   * Calls the `then` callback after a ping round trip. The round trip flushes all earlier messages in both
   * directions.
   */
  whenCaughtUp(then: () => void): void {
    const mark = String(++this.#marks);
    const caughtUp = (payload: Buffer): void => {
      if (payload.toString() !== mark) return;
      this.#socket.off('pong', caughtUp);
      this.#runInOrder(then);
    };
    this.#socket.on('pong', caughtUp).ping(mark);
  }

  /**
   * Gives in-flight requests the grace period to finish, and then closes the connection. Resolves once the
   * socket is closed.
   */
  async close(): Promise<void> {
    if (this.#socket.readyState === this.#socket.CLOSED) return;
    const gone = new Promise<void>((resolve) => this.#socket.once('close', () => resolve()));
    const timers = [
      setTimeout(() => this.#socket.close(GOING_AWAY), GRACE_MS),
      setTimeout(() => this.terminate(), 2 * GRACE_MS),
    ];
    this.#endWhenIdle();
    await gone;
    for (const timer of timers) clearTimeout(timer);
  }

  terminate(): void {
    this.#dropBuffers();
    this.#socket.terminate();
  }

  #dropBuffers(): void {
    this.#unparsed.length = 0;
    this.#options.budget.remove(this);
  }

  /**
   * Counts the incomplete message that `ws` is buffering against the memory budget. The message's size is the
   * number of bytes received since the last complete message, excluding control frames.
   */
  #meterIncoming(): void {
    const { stream, budget, isDialed } = this.#options;
    // Frames from the dialing end carry a four-byte mask.
    const controlHeaderBytes = isDialed ? 2 : 6;
    let buffered = 0;
    const charge = (bytes: number): void => {
      buffered += bytes;
      budget.charge(this, bytes);
    };
    const onControlFrame = ({ length }: Buffer): void =>
      charge(-Math.min(buffered, controlHeaderBytes + length));
    stream.prependListener('data', ({ length }: Buffer) => charge(length));
    this.#socket.on('message', () => charge(-buffered));
    this.#socket.on('ping', onControlFrame).on('pong', onControlFrame);
  }

  /**
   * Runs `handle` now, unless `BATCH_SIZE` messages have already been handled since this connection last
   * yielded to the event loop. In that case, queues `handle` to run later, in arrival order.
   */
  #runInOrder(handle: () => void): void {
    if (this.#handledInBatch === BATCH_SIZE) {
      this.#waiting.push(handle);
      return;
    }
    this.#handledInBatch++;
    if (this.#handledInBatch === BATCH_SIZE) this.#pause();
    handle();
  }

  #pause(): void {
    this.#socket.pause();
    setImmediate(() => {
      this.#handledInBatch = 0;
      for (const handle of this.#waiting.splice(0)) this.#runInOrder(handle);
      this.#resumeReading();
    });
  }

  /** Resumes reading unless there is still a backlog. */
  #resumeReading(): void {
    if (this.#unparsed.length > 0 || this.#handledInBatch === BATCH_SIZE) return;
    this.#socket.resume();
    // A call to `close()` may have been waiting for the backlog to clear.
    this.onIdle?.();
  }

  #onMessage(data: RawData, isBinary: boolean): void {
    // Ignore messages while closing: no reply can be sent, and after a protocol error the stream may have a
    // gap.
    if (!this.isOpen) return;
    this.#silentChecks = 0;
    const { signer } = this.#options;
    const text = signer === null ? data.toString() : signer.verify(data.toString());
    if (text === null || isBinary) this.#socket.close(PROTOCOL_ERROR);
    else if (isShort(text)) this.#handleFrame(tryParseJson(text));
    else this.#enqueueLong(text);
  }

  /**
   * Queues a long message for incremental parsing. Nothing more is read from this connection until the
   * message is parsed.
   */
  #enqueueLong(text: string): void {
    const { budget } = this.#options;
    this.#socket.pause();
    this.#unparsed.push(text);
    budget.charge(this, heapBytesOf(text));
    budget.enqueueParse(() => this.#parseNext());
  }

  async #parseNext(): Promise<void> {
    const [text] = this.#unparsed;
    if (text === undefined) return;
    const frame = await parseJsonIncrementally(text, turn).catch(() => null);
    this.#unparsed.shift();
    this.#options.budget.charge(this, -heapBytesOf(text));
    if (this.isOpen) this.#handleFrame(frame);
    this.#resumeReading();
  }

  #handleFrame(frame: unknown): void {
    if (typeof frame !== 'object' || frame === null) {
      this.#socket.close(PROTOCOL_ERROR);
      return;
    }
    if (!this.isAuthenticated) {
      this.isAuthenticated = true;
      this.onAuthenticated();
    }
    this.received(frame);
  }

  #send(frame: Frame): void {
    const { signer, bodyLimitBytes, peer } = this.#options;
    const text = JSON.stringify(frame);
    if (Buffer.byteLength(text) > bodyLimitBytes + FRAME_BYTES / 2) {
      const what = `a message to ${peer.ip} is larger than ${bodyLimitBytes} bytes`;
      throw new RaftError('TOO_LARGE', what, { ip: peer.ip });
    }
    if (!this.isOpen) return;
    const message = signer === null ? text : signer.sign(text);
    if (this.#socket.bufferedAmount > MAX_UNSENT * bodyLimitBytes) this.terminate();
    else if (frame.a === undefined) this.#socket.send(message);
    else this.#sendReply(message);
  }

  /**
   * Sends a reply and counts it against the shared memory budget, because any client can make this node send
   * replies. Outgoing requests are not counted: they go only to members, so the per-connection limit is
   * enough.
   */
  #sendReply(message: string): void {
    const { budget } = this.#options;
    const bytes = heapBytesOf(message);
    this.#socket.send(message, () => budget.charge(this, -bytes));
    budget.charge(this, bytes);
  }

  /**
   * Pings the peer after two liveness checks without a message from the peer. Terminates the connection after
   * three such checks.
   */
  checkLiveness(): void {
    // Skip the check while reading is paused, because no pong could be received.
    if (this.#unparsed.length > 0) return;
    this.#silentChecks++;
    if (this.#silentChecks > 2) this.terminate();
    else if (this.#silentChecks === 2 && this.isOpen) this.#socket.ping();
  }

  #endWhenIdle(): void {
    this.onIdle = () => this.#endWhenIdle();
    if (this.isIdle && this.#unparsed.length === 0 && this.#waiting.length === 0)
      this.#socket.close(GOING_AWAY);
  }
}

/** V8 needs up to two bytes per character. */
function heapBytesOf(text: string): number {
  return 2 * text.length;
}
