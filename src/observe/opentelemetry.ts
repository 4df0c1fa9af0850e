/** @module raftbeat/opentelemetry */

import type { BatchObservableResult, Meter, Observable } from '@opentelemetry/api';
// Versions before 1.3 have no metrics, so a named import would fail before the version is checked.
import * as api from '@opentelemetry/api';
import { checkPeerVersion } from '../runtime/peer-version.ts';
import { Exported } from './exported.ts';
import { INSTRUMENTS, type Instrument, type Watched } from './instruments.ts';

export type { Watched } from './instruments.ts';

/** How often to poll until a global meter provider is registered, in ms. */
const POLL_MS = 1_000;

/**
 * Exports metrics to OpenTelemetry under names such as `raftbeat.leader`, with UCUM units and a
 * `raftbeat.ip` attribute. Requires `@opentelemetry/api`. Values are read only at collection time.
 *
 * The SDK cannot remove a series, so a gauge that no longer applies reports 0.
 * `raftbeat.failures_tolerated` and `raftbeat.schedule.lost_run` report -1, because 0 is a real result for them.
 *
 * @param watched one or more instances, each with its own node id or `label`
 * @param meter defaults to the global provider's `raftbeat` meter; the provider may be registered
 * later
 * @returns a function that stops exporting
 * @throws RaftError `UNSUPPORTED` if `@opentelemetry/api` is older than 1.3
 */
export function exportToOpenTelemetry(watched: Watched | readonly Watched[], meter?: Meter): () => void {
  checkPeerVersion(api.metrics !== undefined, 'opentelemetry', '@opentelemetry/api', '1.3');
  if (meter !== undefined) return register(watched, meter);
  let end = (): void => clearInterval(pollTimer);
  const poll = (): void => {
    const found = api.metrics.getMeter('raftbeat');
    if (found === api.createNoopMeter()) return;
    end();
    end = register(watched, found);
  };
  const pollTimer = setInterval(poll, POLL_MS).unref();
  poll();
  return () => end();
}

interface Point {
  readonly observable: Observable;
  readonly value: number;
  readonly attributes: Record<string, string>;
}

function register(watched: Watched | readonly Watched[], meter: Meter): () => void {
  const observables = new Map(INSTRUMENTS.map((instrument) => [instrument, create(instrument, meter)]));
  // With cumulative temporality, the SDK repeats the last value of a series forever. A gauge that no longer
  // applies is therefore set to its `absentValue`, a single time.
  let resets = new Map<string, Point>();
  let isEnded = false;
  const exported = new Exported(watched, meter);
  const remove = (): void => meter.removeBatchObservableCallback(observe, [...observables.values()]);
  const observe = (result: BatchObservableResult): void => {
    const snapshots = isEnded ? [] : exported.read();
    const points = resets;
    resets = new Map();
    for (const snapshot of snapshots)
      for (const [{ name, kind, read, absentValue = 0 }, observable] of observables)
        for (const { labels, value } of read(snapshot)) {
          const attributes = attributesOf({ ip: snapshot.ip, ...labels });
          const series = JSON.stringify([name, attributes]);
          points.set(series, { observable, value, attributes });
          if (kind === 'gauge') resets.set(series, { observable, value: absentValue, attributes });
        }
    for (const { observable, value, attributes } of points.values())
      result.observe(observable, value, attributes);
    // Defer the removal, because the SDK is still iterating over its callbacks.
    if (isEnded) queueMicrotask(remove);
  };
  meter.addBatchObservableCallback(observe, [...observables.values()]);
  return () => {
    isEnded = true;
    exported.end();
    if (resets.size === 0) remove();
  };
}

function create({ name, kind, unit, help }: Instrument, meter: Meter): Observable {
  const options = { unit, description: `${help}.` };
  if (kind === 'counter') return meter.createObservableCounter(`raftbeat.${name}`, options);
  return meter.createObservableGauge(`raftbeat.${name}`, options);
}

function attributesOf(labels: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(labels).map(([name, value]) => [`raftbeat.${name}`, value]));
}
