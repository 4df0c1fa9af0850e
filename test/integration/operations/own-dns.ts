import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { byAddress, Discovery } from 'raftbeat/discovery';

/**
 * `system-dns.test.ts` runs this program in its own network and mount namespaces. The program looks up the
 * name `billing` in three situations and prints each result: with no DNS server, with a search domain, and
 * while queries for A records fail.
 */
const NAME = Buffer.from('\x07billing\x04team\x04test\0', 'latin1');
const [NO_ERROR, SERVER_FAILED, NO_NAME] = [0, 2, 3];
let fails = false;

const server = createSocket('udp4', (question, from) => {
  const end = question.indexOf(0, 12) + 1;
  const isA = question.readUInt16BE(end) === 1;
  const isKnown = question.subarray(12, end).equals(NAME);
  const code = fails && isA ? SERVER_FAILED : isKnown ? NO_ERROR : NO_NAME;
  const hasAnswer = isKnown && isA && !fails;
  const head = [
    question[0] ?? 0,
    question[1] ?? 0,
    0x81,
    0x80 + code,
    0,
    1,
    0,
    Number(hasAnswer),
    0,
    0,
    0,
    0,
  ];
  const answer = hasAnswer ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 5, 0, 4, 10, 0, 0, 1] : [];
  const text = Buffer.concat([Buffer.from(head), question.subarray(12, end + 4), Buffer.from(answer)]);
  server.send(text, from.port, from.address);
});
server.bind(53, '127.0.0.1');
await once(server, 'listening');

const [, , conf = ''] = process.argv;
writeFileSync(conf, 'nameserver 127.0.0.9\n');
execFileSync('mount', ['--bind', conf, '/etc/resolv.conf']);

const discovery = new Discovery({ find: byAddress('billing', 7001), refreshMs: 10 });
const failed = (): Promise<unknown> => new Promise((resolve) => discovery.once('error', resolve));
const found: (readonly string[])[] = [];
const note = (): unknown => found.push(discovery.peers.map(({ ip }) => ip));
await failed();
note();
writeFileSync(conf, 'nameserver 127.0.0.1\nsearch other.test team.test\n');
await new Promise((resolve) => discovery.once('found', resolve));
note();
fails = true;
await failed();
await failed();
note();
console.log(JSON.stringify(found));
process.exit();
