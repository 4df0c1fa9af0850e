import type { NacosDatum, NacosValue } from 'raftbeat';
import { briefKey, isInstanceListKey } from '../../../src/core/nacos/keys.ts';

/** A datum normalized for comparison. */
export interface Marked {
  readonly key: string;
  readonly timestamp: number;
  /**
   * Recordings abbreviate each value to a short string: `I:<ips>` for an instance list, or `S:<token>` for a
   * service. Null if there is no value.
   */
  readonly value: string | null;
}

/** Abbreviates a value in the same way as the recordings do (see `Marked`). */
export function markOf(key: string, value: NacosValue | string | null | undefined): string | null {
  if (value === null || value === undefined || typeof value === 'string') return value ?? null;
  if (!isInstanceListKey(key)) return `S:${value['token']}`;
  const instances = (value['instanceList'] ?? []) as readonly { readonly ip: string }[];
  return `I:${instances.map(({ ip }) => ip)}`;
}

/** Returns a datum with its value abbreviated, as in the recordings. */
export function marked({
  key,
  timestamp,
  value,
}: Omit<NacosDatum, 'value'> & { readonly value?: NacosValue | string | null }): Marked {
  return { key, timestamp, value: markOf(key, value) };
}

/** Sorts datums by key for comparison, because Nacos returns them in hash order. */
export function byKey<T extends { readonly key: string }>(datums: readonly T[]): readonly T[] {
  return datums.toSorted((a, b) => (a.key < b.key ? -1 : a.key > b.key ? 1 : 0));
}

/** Normalizes one of the key and timestamp pairs in a heartbeat, for comparison. */
export const named = ({ key, timestamp }: { readonly key: string; readonly timestamp: number }) => ({
  key: briefKey(key),
  timestamp,
});
