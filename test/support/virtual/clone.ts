/** Deep-copies a message. For plain data, this is several times faster than `structuredClone`. */
export function clone<T>(value: T): T {
  if (typeof value === 'function' || typeof value === 'symbol') return structuredClone(value);
  if (typeof value !== 'object' || value === null) return value;
  if (Array.isArray(value)) return value.map(clone) as T;
  if (Object.getPrototypeOf(value) !== Object.prototype) return structuredClone(value);
  const copy: Record<string, unknown> = {};
  for (const key in value) {
    if (key === '__proto__') return structuredClone(value);
    copy[key] = clone(value[key]);
  }
  return copy as T;
}
