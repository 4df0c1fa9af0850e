/** The growth rate of a series. */
export interface Slope {
  readonly perHour: number;
  /** Its standard error. */
  readonly error: number;
  readonly mean: number;
}

export interface Point {
  readonly atMs: number;
  readonly value: number;
}

const HOUR_MS = 3_600_000;
/**
 * The number of blocks in which the samples are averaged. Consecutive samples are correlated, so fitting the
 * raw samples would understate the error.
 */
const BLOCKS = 20;
/** The significance threshold, in standard errors. */
const MIN_STANDARD_ERRORS = 4;

/** Fits a least-squares line, ignoring the first third as warm-up. */
export function slopeOf(points: readonly Point[]): Slope {
  const blocks = means(points.slice(Math.floor(points.length / 3)));
  const count = blocks.length;
  const middle = average(blocks.map(({ atMs }) => atMs));
  const mean = average(blocks.map(({ value }) => value));
  const spread = sum(blocks.map(({ atMs }) => (atMs - middle) ** 2));
  const slope = sum(blocks.map(({ atMs, value }) => (atMs - middle) * (value - mean))) / spread;
  const rest = sum(blocks.map(({ atMs, value }) => (value - mean - slope * (atMs - middle)) ** 2));
  const error = Math.sqrt(rest / (count - 2) / spread);
  return { perHour: slope * HOUR_MS, error: error * HOUR_MS, mean };
}

/** Whether the growth is statistically significant. */
export function rises({ perHour, error }: Slope): boolean {
  return perHour > MIN_STANDARD_ERRORS * error;
}

function means(points: readonly Point[]): readonly Point[] {
  const size = Math.ceil(points.length / BLOCKS);
  return Array.from({ length: Math.floor(points.length / size) }, (_, at) => {
    const block = points.slice(at * size, (at + 1) * size);
    return {
      atMs: average(block.map(({ atMs }) => atMs)),
      value: average(block.map(({ value }) => value)),
    };
  });
}

function average(numbers: readonly number[]): number {
  return sum(numbers) / numbers.length;
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, each) => total + each, 0);
}
