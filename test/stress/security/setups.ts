import { BroadcastTransport } from 'raftbeat/broadcast';
import { ClusterHub, ClusterTransport } from 'raftbeat/cluster';
import { HttpTransport, type HttpTransportOptions } from 'raftbeat/http';
import { NacosTransport } from 'raftbeat/nacos';
import { WebSocketTransport } from 'raftbeat/websocket';
import type { Transport } from '../../../src/runtime/transport.js';
import { freeAddress } from '../../support/ports.js';
import { MEDIUMS, type Medium } from '../../support/servers/brokers.js';
import { Server } from '../../support/servers/server.js';
import { cleanups, member, pem, SECRET } from '../../support/transports/http.js';

/** A transport together with an authentication method. */
export interface Setup {
  readonly name: string;
  /** The credential that outsiders lack. Null means that there is no authentication. */
  readonly lacking: 'the secret' | 'a certificate' | null;
  readonly rules: 'raftbeat' | 'nacos';
  /** Whether each node listens on its own address. */
  readonly hasAddress: boolean;
  /** Makes the transports of one test. */
  open(): Promise<Sides>;
}

/** The transports of both sides, not started yet. */
export interface Sides {
  /** Returns an unused node id. */
  newIp(): Promise<string>;
  /** @param address Maps node ids to addresses, if they differ. */
  newMember(address?: (ip: string) => string): Promise<Transport>;
  /** Returns one transport for each missing or wrong credential. */
  newEnemies(): Promise<readonly Transport[]>;
}

type OverTcp = new (options: HttpTransportOptions) => Transport;

/** The credentials of members and outsiders, by authentication method. */
const SHARED: readonly (Pick<Setup, 'lacking'> & {
  readonly ours: HttpTransportOptions;
  readonly theirs: readonly HttpTransportOptions[];
})[] = [
  { lacking: null, ours: {}, theirs: [] },
  {
    lacking: 'the secret',
    ours: { secret: SECRET },
    theirs: [{}, { secret: 'a secret that is not theirs' }],
  },
  {
    lacking: 'a certificate',
    ours: { tls: { ...member(), requestCert: true } },
    theirs: [
      {},
      { tls: { ca: pem('ca.crt') } },
      { tls: { ca: pem('ca.crt'), key: pem('stranger.key'), cert: pem('stranger.crt') } },
    ],
  },
];

function overTcp(name: string, Made: OverTcp, rules: Setup['rules'] = 'raftbeat'): readonly Setup[] {
  // Nacos peers do not support a secret.
  const shared = SHARED.filter(({ lacking }) => rules === 'raftbeat' || lacking !== 'the secret');
  return shared.map(({ lacking, ours, theirs }) => ({
    name: lacking === null ? name : `${name} with ${lacking}`,
    lacking,
    rules,
    hasAddress: true,
    open: async () => ({
      newIp: freeAddress,
      newMember: async (address = (ip) => ip) => new Made({ ...ours, address }),
      newEnemies: async () => theirs.map((options) => new Made({ ...options, listen: false })),
    }),
  }));
}

let grounds = 0;

/** A shared bus, on which every client sees all messages. */
function onMedium(name: string, open: () => Promise<() => Promise<Transport>>): Setup {
  return {
    name,
    lacking: null,
    rules: 'raftbeat',
    hasAddress: false,
    open: async () => ({
      newIp: async () => `peer ${grounds++}`.replace(' ', '-'),
      newMember: await open(),
      newEnemies: async () => [],
    }),
  };
}

function overBroker({ name, program, newClient }: Medium): Setup {
  return onMedium(name, async () => {
    const [server, cluster] = [await Server.start(program), `enemies-${grounds++}`];
    cleanups.push(() => server.end());
    return async () => {
      const { transport, close } = await newClient(server.address, cluster);
      cleanups.push(close);
      return transport;
    };
  });
}

async function openChannels(): Promise<() => Promise<Transport>> {
  const name = `enemies-${grounds++}`;
  return async () => {
    const channel = new BroadcastChannel(name);
    cleanups.push(() => channel.close());
    return new BroadcastTransport({ channel });
  };
}

async function openHub(): Promise<() => Promise<Transport>> {
  const hub = new ClusterHub();
  return async () => new ClusterTransport({ port: hub.ownPort() });
}

/** Every security test runs against each entry. */
export const SETUPS: readonly Setup[] = [
  ...overTcp('http', HttpTransport),
  ...overTcp('websocket', WebSocketTransport),
  ...overTcp('nacos', NacosTransport, 'nacos'),
  onMedium('broadcast', openChannels),
  onMedium('cluster', openHub),
  ...MEDIUMS.filter(({ isThere }) => isThere).map(overBroker),
];
