import {
  BroadcastTransport,
  type BroadcastTransportChannel,
  type BroadcastTransportOptions,
} from 'raftbeat/broadcast';
import { ClusterTransport } from 'raftbeat/cluster';
import { HttpTransport } from 'raftbeat/http';
import { transportContract } from 'raftbeat/testing';
import { WebSocketTransport } from 'raftbeat/websocket';
import { afterAll, describe, test } from 'vitest';
import { expectToPass } from '../../support/expect-to-pass.ts';
import { Previous } from '../../support/previous-release.ts';
import { channels, hub, overMedium, overTcp } from '../../support/transports/harnesses.ts';
import { inTurn } from './in-turn.ts';

const secret = 'sixteen characters at least';

/** Emulates a future version's channel, with extra envelope fields and unknown messages. */
function nextChannel(channel: BroadcastTransportChannel): BroadcastTransportChannel {
  return {
    postMessage: (message) => {
      const { frame } = message as { readonly frame: object };
      channel.postMessage({ ...(message as object), frame: { rumour: 1 } });
      channel.postMessage({ ...(message as object), later: 1, frame: { ...frame, later: [1] } });
    },
    addEventListener: (type, listener) => channel.addEventListener(type, listener),
    removeEventListener: (type, listener) => channel.removeEventListener(type, listener),
  };
}

type ChannelOptions = Required<BroadcastTransportOptions>;

class NextBroadcastTransport extends BroadcastTransport {
  constructor({ channel }: ChannelOptions) {
    super({ channel: nextChannel(channel) });
  }
}

const NextBroadcast = inTurn<ChannelOptions, BroadcastTransport>(BroadcastTransport, NextBroadcastTransport);

/** Returns a harness for each transport, which mixes the previous release with the current one. */
async function mixedWithPrevious() {
  const previous = new Previous();
  afterAll(() => previous[Symbol.dispose]());
  const http = await previous.import<typeof import('raftbeat/http')>('./http');
  const websocket = await previous.import<typeof import('raftbeat/websocket')>('./websocket');
  const broadcast = await previous.import<typeof import('raftbeat/broadcast')>('./broadcast');
  const cluster = await previous.import<typeof import('raftbeat/cluster')>('./cluster');

  const Http = inTurn(http.HttpTransport, HttpTransport);
  const WebSocket = inTurn(websocket.WebSocketTransport, WebSocketTransport);
  const Broadcast = inTurn(broadcast.BroadcastTransport, BroadcastTransport);
  const Cluster = inTurn(cluster.ClusterTransport, ClusterTransport);
  const release = 'the previous release';
  return [
    ['HttpTransport', release, overTcp(() => new Http({ secret }))],
    ['WebSocketTransport', release, overTcp(() => new WebSocket({ secret }))],
    ['BroadcastTransport', release, overMedium(() => channels((channel) => new Broadcast({ channel })))],
    ['ClusterTransport', release, overMedium(() => hub((port) => new Cluster({ port })))],
  ] as const;
}

describe.each([
  ...(await mixedWithPrevious()),
  [
    'BroadcastTransport',
    'the next version',
    overMedium(() => channels((channel) => new NextBroadcast({ channel }))),
  ],
] as const)('%s, between %s and the current version,', (_transport, _version, harness) => {
  for (const { name, run } of transportContract(harness, { strict: true }))
    test(name, () => expectToPass(run));
});
