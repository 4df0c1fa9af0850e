/** The options with which `PubSubTransport`, `NatsTransport` and `RedisTransport` authenticate messages. */
export interface BusSecretOptions {
  /**
   * A shared secret of at least 16 characters, unique to the cluster. Pass `secretsFromEnv()` from
   * `raftbeat/env`. Each message is signed (HMAC-SHA256), but not encrypted, and the bus must not reformat
   * its text. An unsigned, altered or replayed message has no effect.
   *
   * With a list, the node signs with the first secret, and accepts any. To add a secret to a running cluster,
   * see `unsigned`.
   *
   * The signature takes 96 bytes of the message size limit. Signing needs `process.getBuiltinModule`, which
   * browsers lack. An inherited property does not count.
   *
   * @default none, which is an error unless `NODE_ENV` is `development` or `test`
   */
  readonly secret?: string | readonly string[] | undefined;

  /**
   * Lets the transport run without a `secret`. **Anyone who can publish on the topic can then act as a member**,
   * so set it only if the broker's permissions keep other clients out. It does not turn off a `secret`.
   *
   * @default false
   */
  readonly unauthenticated?: boolean | undefined;

  /**
   * The maximum difference between a signed message's timestamp and the local clock, in ms. A positive
   * integer, which must cover both clock skew and delivery time. A node also ignores messages that were
   * signed before it started, so one whose clock is 8 s ahead hears nothing for its first 8 s.
   *
   * @default 30_000
   */
  readonly authWindowMs?: number | undefined;

  /**
   * Adds a `secret` to a running cluster without downtime. Deploy `'send'` on every node, then `'accept'`,
   * and then remove this option. Roll back in reverse order.
   *
   * Both values accept unsigned messages, so the node warns with `NO_AUTHENTICATION`. With `'send'`, it also
   * sends its own messages unsigned. A node that skips that stage sees only silent peers, whose warnings
   * give the cause.
   *
   * @default only signed messages are sent and accepted
   */
  readonly unsigned?: 'send' | 'accept' | undefined;
}
