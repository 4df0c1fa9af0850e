// Exercises each optional peer dependency: a cluster replicates a write over WebSocket into LMDB, runs a
// schedule and exports metrics, a MySQL record reports an outage, and a NestJS application runs a job.
import assert from 'node:assert/strict';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { metrics } from '@opentelemetry/api';
import { Registry } from 'prom-client';
import { MemoryStore, RaftNode } from 'raftbeat';
import { LmdbStore } from 'raftbeat/lmdb';
import { inMysql } from 'raftbeat/mysql';
import { RaftbeatModule, WhileLeader } from 'raftbeat/nestjs';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { schedule } from 'raftbeat/schedule';
import { WebSocketTransport } from 'raftbeat/websocket';

setTimeout(() => assert.fail('timed out'), 60_000).unref();

// The default lease would not outlast a pause of a loaded machine.
const preset = 'service';
const members = process.argv.slice(2);
const nodes = members.map(
  (ip) =>
    new RaftNode({
      ip,
      members,
      registry: true,
      preset,
      transport: new WebSocketTransport({ secret: 'shared by all of them' }),
      store: new LmdbStore(resolve('data', ip)),
    }),
);
const warnings = [];
nodes[0].on('warning', ({ code }) => warnings.push(code));
await Promise.all(nodes.map((node) => node.start()));
await Promise.all(nodes.map((node) => node.waitForLeader()));
await nodes[0].publish('key', 'first');
await nodes[0].publish('key', 'second');
while (nodes[1].getDatum('key')?.value !== 'second') await delay(10);

assert.ok(warnings.includes('OUTDATED_DEPENDENCY'), 'an old ws causes a warning');

const ran = new AbortController();
const options = { name: 'tick', cron: '* * * * * *', timeZone: 'Europe/Berlin', signal: ran.signal };
await Promise.all(nodes.map((node) => schedule(node, options, () => ran.abort())));
assert.ok(ran.signal.aborted);

const registry = new Registry();
exportToPrometheus(nodes, registry);
assert.match(await registry.metrics(), /^raftbeat_term\{.*\} [1-9]/m);

const observed = new Map();
metrics.setGlobalMeterProvider({
  getMeter: () => ({
    createObservableCounter: (name) => name,
    createObservableGauge: (name) => name,
    addBatchObservableCallback: (collect) => collect({ observe: (name, value) => observed.set(name, value) }),
  }),
});
exportToOpenTelemetry(nodes[0]);
assert.equal(observed.get('raftbeat.term'), nodes[0].term);

await Promise.all(nodes.map((node) => node.stop()));
const store = new LmdbStore(resolve('data', members[1]));
const { base, tail } = (await store.open(members[1])).data;
assert.match(JSON.stringify([...base.datums.values(), ...tail]), /second/);
await store.close();

const record = inMysql({ socketPath: './no-server', database: 'billing' }, 'billing');
await assert.rejects(record.read(new AbortController()), { syscall: 'connect' });

const steps = [];
class App {
  async poll({ signal }) {
    steps.push('started');
    while (!signal.aborted) await delay(10);
    steps.push('finished');
  }
  onModuleDestroy() {
    steps.push('closed');
  }
}
WhileLeader()(App.prototype, 'poll');
const elector = () => new RaftNode({ ip: 'nest', store: new MemoryStore(), preset });
Module({ imports: [RaftbeatModule.forRoot({ elector })] })(App);
const app = await NestFactory.createApplicationContext(App, { logger: false });
while (steps.length === 0) await delay(10);
await app.close();
assert.deepEqual(steps, ['started', 'finished', 'closed']);
console.log('replicated');
