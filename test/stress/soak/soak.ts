import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram } from '../../support/bundled.ts';
import type { TransportName } from '../chaos/settings.ts';
import { type Size, SoakCluster } from './cluster.ts';
import { type Point, type Slope, slopeOf } from './slope.ts';

/**
 * The directory for each run's files. It is inside node_modules, so that the program can resolve its
 * dependencies.
 */
const CACHE_DIR = fileURLToPath(new URL('../../../node_modules/.cache/raftbeat/', import.meta.url));
const MEMBER = fileURLToPath(new URL('member.ts', import.meta.url));

export interface SoakOptions {
  readonly ms: number;
  readonly transport: TransportName;
}

export interface SoakResult {
  readonly transport: TransportName;
  readonly writes: number;
  readonly elections: number;
  /** The growth rate of each metric in each long-lived process. */
  readonly slopes: readonly (Slope & { readonly peer: number; readonly of: keyof Size })[];
  readonly samples: readonly Sample[];
}

/** The resource usage of the long-lived processes at one time. */
export interface Sample {
  readonly atMs: number;
  readonly sizes: readonly Size[];
}

/**
 * Runs three processes under load, repeatedly forces a leader change, and samples their resource usage after
 * each change.
 */
export async function soak({ ms, transport }: SoakOptions): Promise<SoakResult> {
  mkdirSync(CACHE_DIR, { recursive: true });
  const directory = mkdtempSync(join(CACHE_DIR, 'soak-'));
  try {
    const program = join(directory, 'member.mjs');
    await buildProgram(MEMBER, program);
    const cluster = await SoakCluster.start(program, directory, transport);
    try {
      return { transport, ...(await watch(cluster, ms)) };
    } finally {
      await cluster.end();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * The minimum number of resource usage samples. The test takes a sample after each disturbance, such as a
 * restart. Five samples cover every kind of disturbance, and are enough to fit a trend line.
 */
const MIN_SAMPLES = 5;

async function watch(cluster: SoakCluster, ms: number): Promise<Omit<SoakResult, 'transport'>> {
  const begun = performance.now();
  const samples: Sample[] = [];
  let writes = 0;
  let elections = 0;
  while (performance.now() - begun < ms || samples.length < MIN_SAMPLES) {
    await cluster.disturb();
    const { sizes, written, term } = await cluster.sizes();
    writes += written;
    elections = term;
    samples.push({ atMs: performance.now() - begun, sizes });
  }
  return { writes, elections, slopes: slopesOf(samples), samples };
}

function slopesOf(samples: readonly Sample[]): SoakResult['slopes'] {
  return (samples[0]?.sizes ?? []).flatMap((size, peer) =>
    (Object.keys(size) as (keyof Size)[]).map((of) => {
      const points: Point[] = samples.map(({ atMs, sizes }) => ({ atMs, value: sizes[peer]?.[of] ?? 0 }));
      return { peer, of, ...slopeOf(points) };
    }),
  );
}
