import type { Transport } from '../../../src/runtime/transport.ts';
import type { TransportHarness } from '../../../src/testing/transport-contract.ts';
import { ClusterHub, type IpcPort } from '../../../src/transports/cluster.ts';
import { freeAddress } from '../ports.ts';

/** Returns a harness that gives each transport its own TCP port. */
export function overTcp(make: () => Transport): TransportHarness {
  return {
    async create(count) {
      const ips: string[] = [];
      while (ips.length < count) ips.push(await freeAddress());
      return { transports: ips.map(make), ips, dispose: async () => {} };
    },
  };
}

/**
 * Returns a harness whose transports share one channel or hub. `make` creates a new channel or hub for each
 * contract case.
 */
export function overMedium(
  make: () => { newTransport: () => Transport; dispose: () => unknown },
): TransportHarness {
  return {
    async create(count) {
      const { newTransport, dispose } = make();
      const ips = ['one', 'two', 'three'].slice(0, count);
      return { transports: ips.map(newTransport), ips, dispose: async () => void (await dispose()) };
    },
  };
}

/** Gives each transport its own BroadcastChannel, all with the same name. */
export function channels(over: (channel: InstanceType<typeof BroadcastChannel>) => Transport) {
  const name = `raftbeat-${channelsMade++}`;
  const opened: InstanceType<typeof BroadcastChannel>[] = [];
  const newTransport = () => {
    const channel = new BroadcastChannel(name);
    opened.push(channel);
    return over(channel);
  };
  return { newTransport, dispose: () => opened.map((channel) => channel.close()) };
}
let channelsMade = 0;

/** Connects all transports to one ClusterHub. */
export function hub(over: (port: IpcPort) => Transport) {
  const hub = new ClusterHub();
  return { newTransport: () => over(hub.ownPort()), dispose: () => {} };
}
