// Leader election over PostgreSQL's LISTEN and NOTIFY, with pg 8. Start it three times, as a, b and c:
// NODE_ENV=development RAFTBEAT_MEMBERS=a,b,c RAFTBEAT_ADDRESS=a node examples/pubsub/postgres.ts
import pg from 'pg';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { PubSubTransport } from 'raftbeat/pubsub';

// Connect directly, or through session pooling. LISTEN does not work behind transaction pooling, as in PgBouncer.
// For TLS, add ?sslmode=verify-full.
const url = process.env['BUS_URL'] ?? 'postgres://127.0.0.1/postgres';
const topic = 'billing-raft';

const config = { connectionString: url, connectionTimeoutMillis: 2_000, query_timeout: 2_000 };
const pool = new pg.Pool({ ...config, max: 1, idleTimeoutMillis: 0 }).on('error', console.error);
// NOTIFY waits for a lock. query_timeout acts only in the client, and would leave each waiting connection behind.
const notify = "select set_config('lock_timeout', '1s', true), pg_notify($1, $2)";
const transport = new PubSubTransport({
  secret: secretsFromEnv(), // set the same RAFTBEAT_SECRET on every node
  maxMessageBytes: 7_999, // the limit of NOTIFY
  publish: (text) => pool.query(notify, [topic, text]),
  async subscribe(onMessage) {
    const listener = new pg.Pool({ ...config, max: 1 }).on('error', console.error);
    listener.on('connect', (client) => client.on('notification', ({ payload = '' }) => onMessage(payload)));
    const listen = () => listener.query(`listen ${pg.escapeIdentifier(topic)}`);
    await listen();
    // pg does not subscribe again after a lost connection. Repeating LISTEN is harmless, and reconnects.
    const timer = setInterval(() => listen().catch(console.error), 1_000);
    return () => {
      clearInterval(timer);
      return listener.end();
    };
  },
});

const raft = fromEnv({ transport });
raft.on('makeLeader', ({ leader, term }) => console.log(`${leader.ip} leads in term ${term}`));
await raft.start();
