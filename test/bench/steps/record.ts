import { readFileSync } from 'node:fs';
import { connect, Socket } from 'node:net';
import pg from 'pg';
import { inMysql } from 'raftbeat/mysql';
import { inPostgres, type SharedRecord } from 'raftbeat/replicas';

const ssl = { ca: readFileSync('test/support/fixtures/tls/ca.crt', 'utf8') };

/** Every socket that this thread's records have opened. */
export const sockets: Socket[] = [];
const track = (socket: Socket): Socket => sockets[sockets.push(socket) - 1] as Socket;

/** Opens a record on PostgreSQL or MySQL, over TLS. */
export function openRecord(url: string, name: string): SharedRecord {
  const port = Number(new URL(url).port);
  if (url.startsWith('mysql:'))
    return inMysql({ uri: url, ssl, stream: () => track(connect(port, '127.0.0.1')) }, name);
  const pool = new pg.Pool({ connectionString: url, ssl, stream: () => track(new Socket()) });
  return inPostgres(pool, name, { schema: 'public' });
}
