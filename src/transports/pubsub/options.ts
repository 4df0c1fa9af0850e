import type { BusSecretOptions } from '../broker/options.ts';

/** Options for {@link PubSubTransport}. */
export interface PubSubTransportOptions extends BusSecretOptions {
  /**
   * Publishes `text` to the cluster's topic. Return your client's promise, or its rejection is unhandled.
   *
   * If this throws or rejects, the message counts as lost, and the node warns with `SEND_FAILED` and the
   * cause. It also warns if no call has settled for 5 s. The warning appears at most once a minute.
   */
  readonly publish: (text: string) => unknown;

  /**
   * Subscribes to the cluster's topic, and returns a function that unsubscribes. It is called at each start,
   * which fails with `UNREACHABLE` if this throws, rejects or takes more than 5 s.
   *
   * Pass the body of each message to `onMessage`, which never throws. An unreadable message causes a
   * `BAD_MESSAGE` warning, at most once a minute. A node need not receive its own messages, but it needs them
   * to tell a broken link from dead peers, and to warn with `CUT_OFF`.
   *
   * When the transport stops, it waits for the last `publish`, and then unsubscribes. It gives each step
   * 500 ms, and ignores their errors.
   */
  readonly subscribe: (
    onMessage: (body: string | Uint8Array | ArrayBuffer) => void,
  ) => (() => unknown) | PromiseLike<() => unknown>;

  /**
   * The size of the largest message that the bus carries, in bytes of UTF-8. It must be at least 4,000, and
   * the same on all nodes. Nodes split their data to fit, and never publish a larger message.
   *
   * A node's state is not split, and `checkVoters` fails if it does not fit. It takes about 100 bytes for each
   * failing job, and up to 400 for each member.
   *
   * @default no limit
   */
  readonly maxMessageBytes?: number | undefined;
}
