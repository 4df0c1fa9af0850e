// Leader election over RedisTransport, with ioredis 5.4.1 or later. Start it three times, as a, b and c:
// RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a npx tsx examples/ioredis.ts
// For Sentinel, also set SENTINELS='[{"host":"10.0.0.1","port":26379}]'. BUS_URL then gives only the primary's
// credentials and the scheme: rediss:// requires TLS of the primary and of the Sentinels.
import { Redis, type SentinelAddress } from 'ioredis';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { RedisTransport } from 'raftbeat/redis';

const { BUS_URL = 'redis://127.0.0.1', SENTINELS, SENTINEL_USERNAME, SENTINEL_PASSWORD } = process.env;
const isHostOrSocket = /^([\w.-]+(:\d+)?|\/[^@?]+)$/.test(BUS_URL);
const { href: url = '', search = '' } = isHostOrSocket ? { href: BUS_URL } : (URL.parse(BUS_URL) ?? {});
const usesTls = url.startsWith('rediss://') || /[?&]tls=true/.test(search);
// ioredis ignores ?ssl=true, and misreads ?tls=false. With a malformed URL, it can print the password.
const isMisread = (usesTls ? /[?&]tls=(?!true)/ : /[?&](tls|ssl(?!=false))/i).test(search);
if (isMisread || !(isHostOrSocket || /^rediss?:\/\/([^/?#]*@)?[^@,]+$/.test(url)))
  throw new Error(
    'BUS_URL must be redis[s]://[user:password@]host[:port][/db], with the password percent-encoded',
  );

function readSentinels(): SentinelAddress[] | undefined {
  try {
    return SENTINELS ? JSON.parse(SENTINELS) : undefined;
  } catch {
    // The parser's error quotes its input, which may be a URL with a password.
    throw new Error('SENTINELS must be JSON, such as [{"host":"10.0.0.1","port":26379}]');
  }
}

const client = new Redis(url, {
  socketTimeout: 5_000, // detects a dead primary
  connectTimeout: 5_000,
  autoResubscribe: false, // raftbeat resubscribes, and handles refusals
  // The remaining options apply only to Sentinel.
  sentinels: readSentinels(),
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
