/** Sends the test cluster every request type under members' ids, without the right secret. */
import { setTimeout as delay } from 'node:timers/promises';
import type { RaftRequest } from '../../../src/core/messages.js';
import { serve } from '../../support/worker.js';
import { forged } from '../security/forged.js';
import { addressOf, type EnemySettings, FORGED_KEY, FORGED_TERM, ipOf } from './settings.js';
import { transportOf } from './transport.js';

const EVERY_MS = 40;
const PATIENCE_MS = 1_000;

const { members, secret, transport: name }: EnemySettings = JSON.parse(process.argv[2] ?? '');
const ips = members.map(ipOf);
const transport = transportOf(name, {
  address: addressOf,
  listen: false,
  ...(secret === null ? {} : { secret }),
});

let refusals = 0;
const calls = {
  /** The number of requests rejected as unauthorized. */
  refusals: async () => refusals,
};
export type EnemyCalls = typeof calls;
serve(calls);

const [self = ''] = ips;
await transport.start(self, async () => ({ code: 'NOT_RUNNING', message: 'there is no peer here' }));
for (let count = 0; ; count++) {
  const [as = '', to = ''] = [ips[count % ips.length], ips[(count + 1 + Math.floor(count / 7)) % ips.length]];
  const kinds = forged(as, FORGED_TERM, FORGED_KEY);
  void ask(to, kinds[count % kinds.length] as RaftRequest);
  await delay(EVERY_MS);
}

async function ask(to: string, request: RaftRequest): Promise<void> {
  const signal = AbortSignal.timeout(PATIENCE_MS);
  const answer = await transport.request(to, request, { signal }).catch((error: unknown) => error);
  if ((answer as { readonly code?: unknown }).code === 'UNAUTHORIZED') refusals++;
}
