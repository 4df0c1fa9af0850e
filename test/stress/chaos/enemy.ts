/** The program that attacks. It sends members every kind of request in the name of other members, but without their secret. */
import { setTimeout as delay } from 'node:timers/promises';
import type { RaftRequest } from '../../../src/core/messages.js';
import { serve } from '../../bench/worker.js';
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
  /** How often a member refused it because it does not know the secret. */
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
