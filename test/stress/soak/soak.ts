import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram } from '../../support/bundled.js';
import type { TransportName } from '../chaos/settings.js';
import { type Size, SoakCluster } from './cluster.js';
import { type Point, type Slope, slopeOf } from './slope.js';

/** Inside node_modules, so that the program can resolve its dependencies. */
const PLACE = fileURLToPath(new URL('../../../node_modules/.cache/raftbeat/', import.meta.url));
const MEMBER = fileURLToPath(new URL('member.ts', import.meta.url));

export interface SoakOptions {
  readonly ms: number;
  readonly transport: TransportName;
}

export interface Soaked {
  readonly transport: TransportName;
  readonly writes: number;
  readonly elections: number;
  /** One per metric and long-lived process. */
  readonly slopes: readonly (Slope & { readonly peer: number; readonly of: keyof Size })[];
  readonly samples: readonly Sample[];
}

/** The resource usage of the long-lived processes at one time. */
export interface Sample {
  readonly atMs: number;
  readonly sizes: readonly Size[];
}

/** Runs three processes under load and leader changes, and samples their resource usage after each round. */
export async function soak({ ms, transport }: SoakOptions): Promise<Soaked> {
  mkdirSync(PLACE, { recursive: true });
  const directory = mkdtempSync(join(PLACE, 'soak-'));
  try {
    const program = join(directory, 'member.mjs');
    await buildProgram(MEMBER, program);
    const trio = await SoakCluster.start(program, directory, transport);
    try {
      return { transport, ...(await watch(trio, ms)) };
    } finally {
      await trio.end();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** Enough rounds to apply every disturbance once and fit a line. */
const LEAST_SAMPLES = 5;

async function watch(trio: SoakCluster, ms: number): Promise<Omit<Soaked, 'transport'>> {
  const begun = performance.now();
  const samples: Sample[] = [];
  let writes = 0;
  let elections = 0;
  while (performance.now() - begun < ms || samples.length < LEAST_SAMPLES) {
    await trio.disturb();
    const { sizes, written, term } = await trio.sizes();
    writes += written;
    elections = term;
    samples.push({ atMs: performance.now() - begun, sizes });
  }
  return { writes, elections, slopes: slopesOf(samples), samples };
}

function slopesOf(samples: readonly Sample[]): Soaked['slopes'] {
  return (samples[0]?.sizes ?? []).flatMap((size, peer) =>
    (Object.keys(size) as (keyof Size)[]).map((of) => {
      const points: Point[] = samples.map(({ atMs, sizes }) => ({ atMs, value: sizes[peer]?.[of] ?? 0 }));
      return { peer, of, ...slopeOf(points) };
    }),
  );
}
