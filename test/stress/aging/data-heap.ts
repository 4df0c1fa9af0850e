// Measures the heap without the parts that grow although nothing leaks.
import { getHeapCodeStatistics } from 'node:v8';
import { cleanups } from '../../support/cleanups.ts';
import { heapBytes } from '../../support/heap.ts';
import { settle } from '../../support/promises.ts';

/** Returns the bytes in use, except for compiled code, which grows by a megabyte while V8 optimizes. */
export async function dataHeapBytes(): Promise<number> {
  // Some objects are released only by the finalizers that the first collection schedules.
  heapBytes();
  await settle();
  const bytes = heapBytes();
  const code = getHeapCodeStatistics();
  return bytes - code.code_and_metadata_size - code.bytecode_and_metadata_size;
}

/** Until the test ends, keeps Vitest from caching the source map of each file that appears in a stack trace. */
export function disableSourceMaps(): void {
  const { prepareStackTrace } = Error;
  Object.assign(Error, { prepareStackTrace: undefined });
  cleanups.push(() => void Object.assign(Error, { prepareStackTrace }));
}
