import { connect, createServer, type Socket } from 'node:net';
import type { Server } from '../../../support/servers/server.ts';
import { listening } from '../../../support/transports/http.ts';
import type { Outage } from './suite.ts';

/** Starts a proxy to `server`, which drops its connections during the outage without telling the clients. */
export async function droppingProxy(scheme: string, server: Server, symptom: RegExp): Promise<Outage> {
  const upstreams: Socket[] = [];
  let isDown = false;
  // Like a NAT gateway, this proxy resets a dropped connection only when the client writes to it.
  const proxy = createServer((client) => {
    if (isDown) return void client.destroy();
    const upstream = connect(server.port, '127.0.0.1').on('error', () => {});
    upstreams.push(upstream);
    upstream.pipe(client, { end: false });
    client.on('data', (data) => (upstream.writable ? upstream.write(data) : client.resetAndDestroy()));
    client.on('error', () => {}).on('close', () => upstream.destroy());
  });
  return {
    url: `${scheme}://${await listening(proxy)}`,
    symptom,
    begin() {
      isDown = true;
      for (const upstream of upstreams) upstream.end();
    },
    end() {
      isDown = false;
    },
  };
}
