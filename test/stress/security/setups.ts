import type { Transport } from '../../../src/runtime/transport.ts';
import { BroadcastTransport } from '../../../src/transports/broadcast.ts';
import { ClusterHub, ClusterTransport } from '../../../src/transports/cluster.ts';
import { HttpTransport, type HttpTransportOptions } from '../../../src/transports/http/http.ts';
import { NacosTransport } from '../../../src/transports/nacos/nacos.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { freeAddress } from '../../support/ports.ts';
import { MEDIUMS, type Medium } from '../../support/servers/brokers.ts';
import { Server } from '../../support/servers/server.ts';
import { cleanups, member, pem, SECRET } from '../../support/transports/http.ts';

/** A transport together with an authentication method. */
export interface Setup {
  readonly name: string;
  /** The credential that outsiders lack. Null means that there is no authentication. */
  readonly credential: 'the secret' | 'a certificate' | null;
  readonly rules: 'raftbeat' | 'nacos';
  /** Whether each node listens on its own address. */
  readonly hasAddress: boolean;
  /** Returns a factory for the transports of one test. */
  open(): Promise<TransportFactory>;
}

/** Creates transports for members and for outsiders, without starting them. */
export interface TransportFactory {
  /** Returns an unused node id. */
  newIp(): Promise<string>;
  /** Returns a transport with valid credentials. `address` maps node ids to addresses, if they differ. */
  newMember(address?: (ip: string) => string): Promise<Transport>;
  /** Returns one transport for each missing or wrong credential. */
  newOutsiders(): Promise<readonly Transport[]>;
}

type OverTcp = new (options: HttpTransportOptions) => Transport;

/** The credentials of members and outsiders, by authentication method. */
const AUTH_METHODS: readonly (Pick<Setup, 'credential'> & {
  readonly memberOptions: HttpTransportOptions;
  readonly outsiderOptions: readonly HttpTransportOptions[];
})[] = [
  { credential: null, memberOptions: {}, outsiderOptions: [] },
  {
    credential: 'the secret',
    memberOptions: { secret: SECRET },
    outsiderOptions: [{}, { secret: 'a secret that is not theirs' }],
  },
  {
    credential: 'a certificate',
    memberOptions: { tls: { ...member(), requestCert: true } },
    outsiderOptions: [
      {},
      { tls: { ca: pem('ca.crt') } },
      { tls: { ca: pem('ca.crt'), key: pem('stranger.key'), cert: pem('stranger.crt') } },
    ],
  },
];

function overTcp(
  name: string,
  TransportClass: OverTcp,
  rules: Setup['rules'] = 'raftbeat',
): readonly Setup[] {
  // Nacos peers do not support a secret.
  const shared = AUTH_METHODS.filter(({ credential }) => rules === 'raftbeat' || credential !== 'the secret');
  return shared.map(({ credential, memberOptions, outsiderOptions }) => ({
    name: credential === null ? name : `${name} with ${credential}`,
    credential,
    rules,
    hasAddress: true,
    open: async () => ({
      newIp: freeAddress,
      newMember: async (address = (ip) => ip) => new TransportClass({ ...memberOptions, address }),
      newOutsiders: async () =>
        outsiderOptions.map((options) => new TransportClass({ ...options, listen: false })),
    }),
  }));
}

let nextId = 0;

/** Returns the setup for a shared bus, on which every client sees all messages. */
function onMedium(name: string, open: () => Promise<() => Promise<Transport>>): Setup {
  return {
    name,
    credential: null,
    rules: 'raftbeat',
    hasAddress: false,
    open: async () => ({
      newIp: async () => `peer ${nextId++}`.replace(' ', '-'),
      newMember: await open(),
      newOutsiders: async () => [],
    }),
  };
}

function overBroker({ name, program, newClient }: Medium): Setup {
  return onMedium(name, async () => {
    const [server, cluster] = [await Server.start(program), `security-${nextId++}`];
    cleanups.push(() => server.end());
    return async () => {
      const { transport, close } = await newClient(server.address, cluster);
      cleanups.push(close);
      return transport;
    };
  });
}

async function openChannels(): Promise<() => Promise<Transport>> {
  const name = `security-${nextId++}`;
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

/** The transports and authentication methods that the security tests cover. */
export const SETUPS: readonly Setup[] = [
  ...overTcp('http', HttpTransport),
  ...overTcp('websocket', WebSocketTransport),
  ...overTcp('nacos', NacosTransport, 'nacos'),
  onMedium('broadcast', openChannels),
  onMedium('cluster', openHub),
  ...MEDIUMS.filter(({ isThere }) => isThere).map(overBroker),
];
