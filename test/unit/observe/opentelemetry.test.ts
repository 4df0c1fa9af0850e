import { metrics } from '@opentelemetry/api';
import {
  AggregationTemporality,
  InMemoryMetricExporter,
  MeterProvider,
  PeriodicExportingMetricReader,
} from '@opentelemetry/sdk-metrics';
import { exportToOpenTelemetry } from 'raftbeat/opentelemetry';
import { afterEach, expect, test, vi } from 'vitest';
import { ALONE, FOLLOWER, HOST, LEADER, telling } from '../../support/virtual/watched.ts';

afterEach(() => metrics.disable());

/** Returns a provider, and a function that collects the metrics of its meters. */
function collecting() {
  const exporter = new InMemoryMetricExporter(AggregationTemporality.CUMULATIVE);
  const reader = new PeriodicExportingMetricReader({ exporter, exportIntervalMillis: 2 ** 30 });
  const provider = new MeterProvider({ readers: [reader] });
  const collect = async () => {
    exporter.reset();
    await reader.forceFlush();
    return exporter
      .getMetrics()
      .flatMap(({ scopeMetrics }) => scopeMetrics.flatMap((scope) => scope.metrics));
  };
  return { provider, collect };
}

async function collected(...watched: Parameters<typeof telling>[0][]) {
  const { provider, collect } = collecting();
  exportToOpenTelemetry(watched.map((each) => telling(each)) as never, provider.getMeter('test'));
  return collect();
}

type Collected = Awaited<ReturnType<typeof collected>>;

/** Returns the data points of a metric. */
function points(all: Collected, name: string) {
  const found = all.find(({ descriptor }) => descriptor.name === `raftbeat.${name}`);
  return found?.dataPoints.map(({ attributes, value }) => ({ ...attributes, value }));
}

test("the OpenTelemetry exporter adds the `raftbeat.ip` attribute to a leader's metrics", async () => {
  const all = await collected(LEADER);
  expect(points(all, 'leader')).toEqual([{ 'raftbeat.ip': 'a:1', value: 1 }]);
  expect(points(all, 'lease.left')).toEqual([{ 'raftbeat.ip': 'a:1', value: 0.425 }]);
  expect(points(all, 'round_trip')).toEqual([
    { 'raftbeat.ip': 'a:1', 'raftbeat.peer': 'b:1', value: 0.0015 },
  ]);
  expect(points(all, 'requests.sent')).toContainEqual({
    'raftbeat.ip': 'a:1',
    'raftbeat.type': 'beat',
    'raftbeat.outcome': 'answered',
    value: 40,
  });
});

test('the OpenTelemetry exporter omits inapplicable metrics, such as round-trip times on a follower', async () => {
  expect(points(await collected(FOLLOWER), 'round_trip') ?? []).toEqual([]);
  expect(points(await collected(ALONE), 'lease.left') ?? []).toEqual([]);
  expect(points(await collected(HOST), 'leader') ?? []).toEqual([]);
  expect(points(await collected(HOST), 'groups_led')).toEqual([{ 'raftbeat.ip': 'h:1', value: 7 }]);
});

test('the OpenTelemetry exporter distinguishes nodes by the `raftbeat.ip` attribute', async () => {
  const all = await collected(LEADER, FOLLOWER, HOST);
  expect(points(all, 'running')?.map((point: Record<string, unknown>) => point['raftbeat.ip'])).toEqual([
    'a:1',
    'b:1',
    'h:1',
  ]);
});

test('the names, units and types of the metrics follow OpenTelemetry conventions', async () => {
  const all = await collected(LEADER, HOST);
  expect(all).toHaveLength(38);
  const names = all.map(({ descriptor }) => descriptor.name);
  for (const { descriptor } of all) {
    expect(descriptor.name).toMatch(/^raftbeat(\.[a-z]+(_[a-z]+)*){1,2}$/);
    expect(descriptor.unit).toMatch(/^(s|\{[a-z]+\})$/);
    expect(descriptor.description).toMatch(/^[A-Z].*\.$/);
    // A metric name must not also be the namespace (the dotted prefix) of another metric.
    expect(names.filter((name) => name.startsWith(`${descriptor.name}.`))).toEqual([]);
  }
  expect(
    all.find(({ descriptor }) => descriptor.name === 'raftbeat.elections.won')?.descriptor,
  ).toMatchObject({
    unit: '{election}',
    type: 'OBSERVABLE_COUNTER',
  });
});

test('the OpenTelemetry exporter uses the global meter by default, and resets the gauges when stopped', async () => {
  const { provider, collect } = collecting();
  metrics.setGlobalMeterProvider(provider);
  let reads = 0;
  const end = exportToOpenTelemetry({ metrics: () => ({ ...LEADER, term: ++reads }) });
  expect(points(await collect(), 'term')).toEqual([{ 'raftbeat.ip': 'a:1', value: 1 }]);
  end();
  expect(points(await collect(), 'leader')).toEqual([{ 'raftbeat.ip': 'a:1', value: 0 }]);
  expect(reads).toBe(1);
});

test('the OpenTelemetry exporter uses the global meter provider even if the provider is registered later', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  const end = exportToOpenTelemetry(telling(LEADER) as never);
  try {
    const { provider, collect } = collecting();
    metrics.setGlobalMeterProvider(provider);
    vi.advanceTimersByTime(1_000);
    expect(points(await collect(), 'leader')).toEqual([{ 'raftbeat.ip': 'a:1', value: 1 }]);
  } finally {
    end();
    vi.useRealTimers();
  }
});

test.each([
  ['node', LEADER, { ...FOLLOWER, ip: LEADER.ip }],
  ['host', HOST, { ...HOST, leads: 0, health: FOLLOWER.health }],
])(
  'the OpenTelemetry exporter resets the gauges of a %s that is no longer a leader',
  async (_, before, after) => {
    const { provider, collect } = collecting();
    let current = before;
    exportToOpenTelemetry({ metrics: () => current }, provider.getMeter('test'));
    const values = async () => {
      const all = await collect();
      return ['peer.silence', 'round_trip', 'failures_tolerated'].map(
        (name) => points(all, name)?.[0]?.value,
      );
    };
    const leading = await values();
    expect(leading[0]).toBeGreaterThan(0);
    current = after;
    expect([await values(), await values()]).toEqual([
      [0, 0, -1],
      [0, 0, -1],
    ]);
    current = before;
    expect(await values()).toEqual(leading);
  },
);
