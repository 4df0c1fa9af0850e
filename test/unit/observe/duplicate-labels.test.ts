import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { Registry } from 'prom-client';
import { MemoryNetwork, RaftNode, type RaftWarning } from 'raftbeat';
import { RaftHost } from 'raftbeat/host';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { exportToPrometheus, type Watched } from 'raftbeat/prometheus';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { LEADER, telling } from '../../support/virtual/watched.ts';

class Reader extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}
}

function prometheus() {
  const registry = new Registry();
  return {
    add: (watched: Watched[]) => exportToPrometheus(watched, registry),
    collect: () => registry.metrics(),
  };
}

function openTelemetry() {
  const reader = new Reader();
  const provider = new MeterProvider({ readers: [reader] });
  return {
    add: (watched: Watched[]) => exportToOpenTelemetry(watched, provider.getMeter('test')),
    collect: () => reader.collect(),
  };
}

const warn = vi.fn<(warning: RaftWarning) => void>();
beforeEach(() => void warn.mockReset());

const replica = (label: string) => new Replica({ label, record: new MemoryRecord() }).on('warning', warn);
const node = (ip: string) => new RaftNode({ ip }).on('warning', warn);
const host = (ip: string) =>
  new RaftHost({ ip, members: [ip], transport: new MemoryNetwork().transport() }).on('warning', warn);
const warningFor = (label: string) => [
  { code: 'SUSPICIOUS_VALUE', message: expect.stringMatching(`"${label}".*its own label`) },
];

describe.each(Object.entries({ prometheus, openTelemetry }))('the %s exporter', (_, destination) => {
  test.each(Object.entries({ replica, node, host }))(
    'warns once for each repeated %s label',
    async (_, create) => {
      const { add, collect } = destination();
      add(['a', 'b', 'a', 'c', 'a', 'c'].map((label) => create(label)));
      await collect();
      await collect();
      expect(warn.mock.calls).toEqual([warningFor('a'), warningFor('c')]);
    },
  );

  test('warns when a duplicate is added to the array later', async () => {
    const { add, collect } = destination();
    const watched = [replica('a'), replica('b')];
    add(watched);
    await collect();
    watched[0] = replica('a');
    await collect();
    expect(warn).not.toHaveBeenCalled();
    watched.push(replica('b'));
    await collect();
    expect(warn.mock.calls).toEqual([warningFor('b')]);
  });

  test('accepts the same label in another destination, or after its export has ended', async () => {
    const [first, second] = [destination(), destination()];
    const end = first.add([replica('a')]);
    second.add([replica('a')]);
    await first.collect();
    await second.collect();
    end();
    first.add([replica('a')]);
    await first.collect();
    expect(warn).not.toHaveBeenCalled();
  });

  test("emits a process warning for an application's own metrics sources", async () => {
    const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
    onTestFinished(() => emitWarning.mockRestore());
    const { add, collect } = destination();
    add([telling(LEADER), telling(LEADER)]);
    await collect();
    expect(emitWarning.mock.calls).toEqual([
      [expect.stringContaining('"a:1"'), { type: 'RaftWarning', code: 'SUSPICIOUS_VALUE' }],
    ]);
  });
});

test('separate exports to one OpenTelemetry meter are compared', async () => {
  const { add, collect } = openTelemetry();
  for (const label of ['a', 'b', 'a']) add([replica(label)]);
  await collect();
  await collect();
  expect(warn.mock.calls).toEqual([warningFor('a')]);
});

test('a warning listener that throws does not fail the scrape', async () => {
  warn.mockImplementation(() => {
    throw new Error('the listener failed');
  });
  const { add, collect } = prometheus();
  add([replica('a'), replica('a').on('error', () => {})]);
  expect(await collect()).toContain('raftbeat_running{ip="a"} 0');
  expect(warn).toHaveBeenCalledOnce();
});

test('an export to a registry that has been cleared is not a duplicate', async () => {
  const registry = new Registry();
  for (const instance of [replica('a'), replica('a')]) {
    exportToPrometheus(instance, registry);
    await registry.metrics();
    registry.clear();
  }
  expect(warn).not.toHaveBeenCalled();
});

test('a duplicate test double that answers every property does not fail the scrape', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => emitWarning.mockRestore());
  const double = new Proxy(telling(LEADER), { get: () => () => LEADER });
  const { add, collect } = prometheus();
  add([double, double]);
  expect(await collect()).toContain('raftbeat_running');
  expect(emitWarning).toHaveBeenCalledOnce();
});
