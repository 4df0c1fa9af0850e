/** @module raftbeat/pubsub */

import { checkOption } from '../../core/errors.ts';
import { BrokerBus } from '../broker/broker-bus.ts';
import { checkBusOptionNames } from '../broker/settings.ts';
import { BusTransport } from '../bus/bus.ts';
import type { PubSubTransportOptions } from './options.ts';
import { TopicBroker } from './topic-broker.ts';

export type { PubSubTransportOptions };

/** The member list and a node's health report are never split across messages. */
const MIN_MESSAGE_BYTES = 4_000;

/**
 * A transport over any message bus, given a function that publishes and one that subscribes. Node ids need
 * not be addresses. It also runs in browsers, which cannot sign and so need `unauthenticated: true`.
 *
 * Give each cluster its own topic, whose messages reach every node and are neither retained nor replayed.
 * It requires a `secret`, unless `NODE_ENV` is `development` or `test`. Your client must reconnect
 * and subscribe again by itself. Close it only after the node has stopped.
 *
 * @example
 * ```ts
 * import { EventEmitter } from 'node:events';
 * import { secretsFromEnv } from 'raftbeat/env';
 * import { PubSubTransport } from 'raftbeat/pubsub';
 *
 * const bus = new EventEmitter(); // stands in for your client
 * const transport = new PubSubTransport({
 *   secret: secretsFromEnv(),
 *   publish: (text) => bus.emit('billing', text),
 *   subscribe(onMessage) {
 *     bus.on('billing', onMessage);
 *     return () => bus.off('billing', onMessage);
 *   },
 * });
 * ```
 */
export class PubSubTransport extends BusTransport {
  /** @throws RaftError `BAD_OPTION` */
  constructor(options: PubSubTransportOptions) {
    const { publish, subscribe, maxMessageBytes } = options ?? {};
    checkBusOptionNames('PubSubTransport', options, ['publish', 'subscribe', 'maxMessageBytes']);
    checkOption('publish', typeof publish === 'function', 'a function that publishes a string');
    checkOption('subscribe', typeof subscribe === 'function', 'a function that subscribes to the topic');
    const isLimit =
      maxMessageBytes === undefined ||
      (Number.isInteger(maxMessageBytes) && maxMessageBytes >= MIN_MESSAGE_BYTES);
    checkOption('maxMessageBytes', isLimit, `an integer of at least ${MIN_MESSAGE_BYTES}`, maxMessageBytes);
    super(new BrokerBus(new TopicBroker(options), options));
  }
}
