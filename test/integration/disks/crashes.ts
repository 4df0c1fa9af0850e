import { DiskModel, type DiskStep, type DiskWrite, hashOf, type Image } from './images.ts';

/**
 * A disk operation, with the numbers of started and acknowledged saves at the time of the operation.
 */
export interface NotedStep {
  readonly step: DiskStep;
  readonly acknowledged: number;
  readonly begun: number;
}

/** Simulates a crash after each of `steps`, and yields every distinct disk image that could result. */
export function* crashes<Noted extends NotedStep>(
  steps: readonly Noted[],
): Generator<[image: Image, noted: Noted, what: string]> {
  const model = new DiskModel();
  const seen = new Set<string>();
  for (const [at, noted] of steps.entries()) {
    model.take(noted.step);
    for (const image of model.images()) {
      const hash = `${hashOf(image)} ${noted.acknowledged} ${noted.begun}`;
      if (seen.has(hash)) continue;
      seen.add(hash);
      yield [image, noted, `after step ${at}, ${noted.step.type}`];
    }
  }
}

/**
 * Yields each write that appended lines to a file, together with the state of the disk just before that
 * write.
 */
export function* appends<Noted extends NotedStep>(
  steps: readonly Noted[],
): Generator<{ model: DiskModel; noted: Noted; write: DiskWrite & { position: number } }> {
  const model = new DiskModel();
  for (const noted of steps) {
    const { step } = noted;
    if (step.type === 'write' && step.position !== undefined && step.bytes.includes('\n')) {
      yield { model, noted, write: { ...step, position: step.position } };
    }
    model.take(step);
  }
}

export function isIn(mask: number, bit: number): boolean {
  return bit < 31 && ((mask >> bit) & 1) === 1;
}
