/** @module raftbeat/prometheus */

import { Counter, Gauge, type Registry } from 'prom-client';
import type { HostMetrics, RaftMetrics } from '../wire/metrics-reply.js';
import { INSTRUMENTS, type Instrument, type Watched } from './instruments.js';

export type { Watched } from './instruments.js';

/** A `prom-client` registry, in either the Prometheus or the OpenMetrics format. */
export type PrometheusRegistry = Pick<Registry, 'registerMetric' | 'removeSingleMetric'>;

/**
 * Registers the metrics of `watched` with a registry of `prom-client`, which you have to install. Names follow the conventions of Prometheus:
 * `raftbeat_...`, in seconds, and `_total` for counters. Each metric has the label `ip`. They are read when somebody asks the registry for
 * them, and cost nothing otherwise.
 *
 * @param watched all nodes and hosts for this registry, in one call
 * @returns a function that removes the metrics from the registry
 * @throws Error of prom-client if the registry already has metrics of these names
 */
export function exportToPrometheus(
  watched: Watched | readonly Watched[],
  registry: PrometheusRegistry,
): () => void {
  const all = oncePerTurn(() => [watched].flat().map((one) => one.metrics()));
  const names = INSTRUMENTS.map((instrument) => register(instrument, registry, all));
  return () => {
    for (const name of names) registry.removeSingleMetric(name);
  };
}

function register(
  instrument: Instrument,
  registry: PrometheusRegistry,
  all: () => readonly (RaftMetrics | HostMetrics)[],
): string {
  const { kind, help, labels, read } = instrument;
  const name = nameOf(instrument);
  const options = {
    name,
    help: `${help}.`,
    labelNames: ['ip', ...labels],
    registers: [registry as Registry],
  };
  const Metric: typeof Counter | typeof Gauge = kind === 'counter' ? Counter : Gauge;
  new Metric({
    ...options,
    collect(this: Counter | Gauge) {
      this.reset();
      for (const metrics of all())
        for (const sample of read(metrics)) this.inc({ ip: metrics.ip, ...sample.labels }, sample.value);
    },
  });
  return name;
}

function nameOf({ name, unit, kind }: Instrument): string {
  const parts = ['raftbeat', name.replaceAll('.', '_')];
  if (unit === 's') parts.push('seconds');
  if (kind === 'counter') parts.push('total');
  return parts.join('_');
}

/** Reads once for each answer, so that all its metrics are of the same moment. */
function oncePerTurn<T>(read: () => T): () => T {
  let kept: { readonly value: T } | null = null;
  return () => {
    if (kept === null) {
      kept = { value: read() };
      queueMicrotask(() => {
        kept = null;
      });
    }
    return kept.value;
  };
}
