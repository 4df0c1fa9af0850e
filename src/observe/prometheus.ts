/** @module raftbeat/prometheus */

import { Counter, Gauge, Registry } from 'prom-client';
import { checkPeerVersion } from '../runtime/peer-version.ts';
import type { HostMetrics, RaftMetrics } from '../wire/metrics-reply.ts';
import { Exported } from './exported.ts';
import { INSTRUMENTS, type Instrument, type Watched } from './instruments.ts';

export type { Watched } from './instruments.ts';

/** A `prom-client` registry, in either the Prometheus or the OpenMetrics format. */
export type PrometheusRegistry = Pick<Registry, 'registerMetric' | 'removeSingleMetric'>;

/**
 * Registers metrics with a Prometheus registry. Requires `prom-client` 13 or later, or its successor under
 * that name: `npm install prom-client@npm:@prometheus-io/client`.
 *
 * Names start with `raftbeat_`, durations are in seconds, counters end in `_total`, and every series has an `ip`
 * label. Values are read only at scrape time. A gauge that has no value is omitted.
 *
 * @param watched every instance to export, each with its own node id or `label`. Call this function once per
 *   registry
 * @returns a function that unregisters the metrics
 * @throws RaftError `UNSUPPORTED` if `prom-client` is older than 13
 * @throws Error from prom-client if the metrics are already registered
 *
 * @example
 * ```ts
 * import { register } from 'prom-client';
 * import { exportToPrometheus } from 'raftbeat/prometheus';
 *
 * exportToPrometheus(raft, register);
 * console.log(await register.metrics());
 * ```
 */
export function exportToPrometheus(
  watched: Watched | readonly Watched[],
  registry: PrometheusRegistry,
): () => void {
  // Version 13 made `metrics()` asynchronous when it added `collect`. Older versions would export no values.
  checkPeerVersion(typeof new Registry().metrics() !== 'string', 'prometheus', 'prom-client', '13');
  const exported = new Exported(watched);
  const all = oncePerTurn(() => exported.read());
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

/** Caches `read` until the next microtask, so that all values in one scrape come from the same moment. */
function oncePerTurn<T>(read: () => T): () => T {
  let cached: { readonly value: T } | null = null;
  return () => {
    if (cached === null) {
      cached = { value: read() };
      queueMicrotask(() => {
        cached = null;
      });
    }
    return cached.value;
  };
}
