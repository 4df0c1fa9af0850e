/** A measured value, with the interval that expresses its uncertainty. */
export interface Estimate {
  readonly value: number;
  readonly low: number;
  readonly high: number;
}

/** Fewer samples say too little about their own spread, so their interval is unbounded. */
const MIN_SAMPLES = 5;

/** Returns the `q` quantile of a sorted array, or NaN if the array is empty. */
export function quantile(sorted: readonly number[], q: number): number {
  return sorted[Math.max(0, Math.ceil(q * sorted.length) - 1)] ?? Number.NaN;
}

/** Returns the median, or NaN if there are no samples. The input need not be sorted. */
export function median(samples: readonly number[]): number {
  const sorted = samples.toSorted((a, b) => a - b);
  return (quantile(sorted, 0.5) + (sorted[sorted.length >> 1] ?? Number.NaN)) / 2;
}

export function sum(samples: readonly number[]): number {
  return samples.reduce((total, sample) => total + sample, 0);
}

/** Returns the median and the extremes. */
export function rangeOf(samples: readonly number[]): Estimate {
  if (samples.length < MIN_SAMPLES) return unbounded(median(samples));
  return { value: median(samples), low: Math.min(...samples), high: Math.max(...samples) };
}

/**
 * Returns the ratio of two totals, with a 95% confidence interval. Samples with the same index must come from
 * the same round, so that a change in the machine's speed cancels out. Unlike a median, a total includes
 * occasional costs such as garbage collection.
 */
export function ratioOf(numerators: readonly number[], denominators: readonly number[]): Estimate {
  const count = numerators.length;
  if (denominators.length !== count) throw new RangeError('the samples must be paired');
  const value = sum(numerators) / sum(denominators);
  if (count < MIN_SAMPLES) return unbounded(value);
  const squares = numerators.map((sample, at) => (sample - value * (denominators[at] as number)) ** 2);
  const standardError = Math.sqrt((count * sum(squares)) / (count - 1)) / sum(denominators);
  const margin = studentT(count - 1) * standardError;
  return { value, low: value - margin, high: value + margin };
}

/** Formats an estimate and its interval. */
export function describe(estimate: Estimate): string {
  const [value, low, high] = [estimate.value, estimate.low, estimate.high].map((each) =>
    each.toFixed(estimate.value < 10 ? 3 : 1),
  );
  return `${value} (${Number.isFinite(estimate.low) ? `${low} to ${high}` : 'too few samples'})`;
}

function unbounded(value: number): Estimate {
  return { value, low: -Infinity, high: Infinity };
}

/** Approximates the 97.5th percentile of Student's t distribution, to 0.001 from four degrees of freedom. */
function studentT(degrees: number): number {
  return 1.96 + 2.3723 / degrees + 2.8225 / degrees ** 2 + 2.5558 / degrees ** 3 + 1.5895 / degrees ** 4;
}
