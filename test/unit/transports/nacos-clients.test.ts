// Nacos 1.3 forwards client requests to every member that it has not marked as DOWN.
import { createServer } from 'node:http';
import express from 'express';
import type { RaftWarning } from 'raftbeat';
import { NacosTransport } from 'raftbeat/nacos';
import { describe, expect, test } from 'vitest';
import { freeAddress } from '../../support/ports.ts';
import { answerPeer, cleanups, listening } from '../../support/transports/http.ts';
import { send } from '../../support/transports/nacos.ts';

const REGISTER = '/nacos/v1/ns/instance?serviceName=billing&ip=127.0.0.1&port=80';

async function start(transport: NacosTransport, ip: string) {
  const warnings: RaftWarning[] = [];
  cleanups.push(() => transport.stop());
  await transport.start(ip, answerPeer, undefined, (warning) => warnings.push(warning));
  return { ip, warnings };
}

const onOwnServer = async () => start(new NacosTransport(), await freeAddress());

async function onSharedServer(status = 404) {
  const server = createServer((_req, res) => res.writeHead(status).end());
  return start(new NacosTransport({ server }), await listening(server));
}

async function asMiddleware() {
  const transport = new NacosTransport({ listen: false });
  return start(transport, await listening(createServer(express().use(transport.handler))));
}

describe.each([
  ['on its own server', onOwnServer],
  ['on a shared server', onSharedServer],
  ['as middleware', asMiddleware],
])('NacosTransport %s', (_, serve) => {
  test.each([REGISTER, '/nacos/v1/ns/instance/beat', '/v1/ns/instance'])(
    'warns once when %s ends in 404',
    async (path) => {
      const { ip, warnings } = await serve();
      await Promise.all([1, 2, 3].map(() => send(ip, 'POST', path)));
      expect(warnings).toEqual([
        { code: 'NACOS_CLIENTS', message: expect.stringContaining('nacos.core.member.fail-access-cnt=0') },
      ]);
    },
  );

  test('does not warn about other requests', async () => {
    const { ip, warnings } = await serve();
    for (const path of [
      'core/cluster/report',
      'ns/service/status',
      'ns/operator/server/status?from=/v1/ns/instance',
      'ns/instances',
    ])
      expect((await send(ip, 'POST', `/nacos/v1/${path}`)).status).toBe(404);
    expect(warnings).toEqual([]);
  });
});

test('does not warn if the application serves the instance request', async () => {
  const { ip, warnings } = await onSharedServer(200);
  expect((await send(ip, 'POST', REGISTER)).status).toBe(200);
  expect(warnings).toEqual([]);
});

// Nacos excuses a 404 whose body it can parse. The node would then never be DOWN, whatever the setting.
test('answers a member report with a code that Nacos cannot parse as a number', async () => {
  const { ip } = await onOwnServer();
  const { status, text } = await send(ip, 'POST', '/nacos/v1/core/cluster/report');
  expect({ status, code: JSON.parse(text).code }).toEqual({ status: 404, code: 'BAD_REQUEST' });
});
