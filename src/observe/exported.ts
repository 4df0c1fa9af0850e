// Reads the instances of an exporter, and warns if two of them would share their series.

import { operationsOf } from '../runtime/operations/operations.ts';
import { emitProcessWarning } from '../runtime/process/print.ts';
import type { HostMetrics, RaftMetrics } from '../wire/metrics-reply.ts';
import type { Watched } from './instruments.ts';

interface Labels {
  /** The labels that each export had when it was last read. */
  readonly byExport: Map<Exported, ReadonlySet<string>>;
  readonly reported: Set<string>;
}

/** Keyed by an OpenTelemetry meter, to which several calls can export. A Prometheus registry takes only one. */
const destinations = new WeakMap<object, Labels>();

/** The instances of one call to an exporter. */
export class Exported {
  readonly #watched: Watched | readonly Watched[];
  readonly #labels: Labels;

  constructor(watched: Watched | readonly Watched[], destination: object = {}) {
    this.#watched = watched;
    this.#labels = destinations.get(destination) ?? { byExport: new Map(), reported: new Set() };
    destinations.set(destination, this.#labels);
  }

  /** Compares the labels at every read, because the application may change its array. */
  read(): readonly (RaftMetrics | HostMetrics)[] {
    const { byExport, reported } = this.#labels;
    const own = new Set<string>();
    const all = [...byExport.set(this, own).values()];
    return [this.#watched].flat().map((instance) => {
      const metrics = instance.metrics();
      const { ip } = metrics;
      if (!reported.has(ip) && all.some((labels) => labels.has(ip))) {
        reported.add(ip);
        warnOfDuplicate(instance, ip);
      }
      own.add(ip);
      return metrics;
    });
  }

  end(): void {
    this.#labels.byExport.delete(this);
  }
}

function warnOfDuplicate(instance: Watched, ip: string): void {
  const code = 'SUSPICIOUS_VALUE';
  const message = `metrics are exported more than once as ${JSON.stringify(ip)}, so their values merge, which can hide a failed job. Give each replica or startJobs call its own label, or each node its own id, and export it once`;
  // An application's own metrics source has no `warning` event.
  const operations = operationsOf(instance);
  if (typeof operations?.warn === 'function') operations.warn({ code, message });
  else emitProcessWarning(code, message);
}
