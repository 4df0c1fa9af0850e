/**
 * Sends forged requests of every type to the test cluster. It uses the members' ids, but does not have their
 * secret.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { RaftRequest } from '../../../src/core/messages.ts';
import { serve } from '../../support/worker.ts';
import { forged } from '../security/forged.ts';
import { addressOf, FORGED_KEY, FORGED_TERM, type ForgerSettings, ipOf } from './settings.ts';
import { transportOf } from './transport.ts';

const INTERVAL_MS = 40;
const TIMEOUT_MS = 1_000;

const { members, secret, transport: name }: ForgerSettings = JSON.parse(process.argv[2] ?? '');
const ips = members.map(ipOf);
const transport = transportOf(name, {
  address: addressOf,
  listen: false,
  ...(secret === null ? { unauthenticated: true } : { secret }),
});

let rejections = 0;
const calls = {
  /** The number of requests rejected as unauthorized. */
  rejections: async () => rejections,
};
export type ForgerCalls = typeof calls;
serve(calls);

const [self = ''] = ips;
await transport.start(self, async () => ({ code: 'NOT_RUNNING', message: 'there is no peer here' }));
for (let count = 0; ; count++) {
  const [sender = '', to = ''] = [
    ips[count % ips.length],
    ips[(count + 1 + Math.floor(count / 7)) % ips.length],
  ];
  const requests = forged(sender, FORGED_TERM, FORGED_KEY);
  void send(to, requests[count % requests.length] as RaftRequest);
  await delay(INTERVAL_MS);
}

async function send(to: string, request: RaftRequest): Promise<void> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const answer = await transport.request(to, request, { signal }).catch((error: unknown) => error);
  if ((answer as { readonly code?: unknown }).code === 'UNAUTHORIZED') rejections++;
}
