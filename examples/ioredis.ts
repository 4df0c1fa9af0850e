// Leader election over RedisTransport, with ioredis 5.4.1 or later. Start it three times, as a, b and c:
// NODE_ENV=development RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a node examples/ioredis.ts
// For Sentinel, also set SENTINELS='[{"host":"10.0.0.1","port":26379}]'. BUS_URL then gives only the primary's
// credentials and the scheme: rediss:// requires TLS of the primary and of the Sentinels.
import { Redis } from 'ioredis';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { RedisTransport } from 'raftbeat/redis';

const url = URL.parse(process.env['BUS_URL'] ?? 'redis://127.0.0.1');
if (url?.protocol !== 'redis:' && url?.protocol !== 'rediss:')
  throw new Error('BUS_URL must be a valid redis:// or rediss:// URL');
if (url.searchParams.has('ssl') || url.searchParams.has('tls'))
  throw new Error('BUS_URL must not have an ssl or tls parameter; for TLS, use rediss://');

const { SENTINELS, SENTINEL_USERNAME, SENTINEL_PASSWORD } = process.env;
const usesTls = url.protocol === 'rediss:';
const client = new Redis(url.href, {
  socketTimeout: 5_000, // detects a dead primary
  connectTimeout: 5_000,
  autoResubscribe: false, // raftbeat resubscribes, and handles refusals
  // The remaining options apply only to Sentinel.
  sentinels: SENTINELS ? JSON.parse(SENTINELS) : undefined,
  name: 'mymaster',
  sentinelCommandTimeout: 1_000,
  sentinelUsername: SENTINEL_USERNAME,
  sentinelPassword: SENTINEL_PASSWORD,
  enableTLSForSentinelMode: usesTls, // for the primary
  sentinelTLS: usesTls ? {} : undefined,
});
const subscriber = client.duplicate();
// The whole error can contain the password.
for (const redis of [client, subscriber]) redis.on('error', (error) => console.error(String(error)));
const transport = new RedisTransport({ client, subscriber, channel: 'billing', secret: secretsFromEnv() });

const raft = fromEnv({ transport });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} leads in term ${term}`));
await raft.start();
