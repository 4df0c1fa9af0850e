import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram } from '../../support/bundled.js';
import type { TransportName } from '../chaos/settings.js';
import { type Point, type Slope, slopeOf } from './slope.js';
import { type Size, Trio } from './trio.js';

/** Below the packages, so that the program finds them. */
const PLACE = fileURLToPath(new URL('../../../node_modules/.cache/raftbeat/', import.meta.url));
const MEMBER = fileURLToPath(new URL('member.ts', import.meta.url));

export interface SoakOptions {
  readonly ms: number;
  readonly transport: TransportName;
}

/** What came of a soak. */
export interface Soaked {
  readonly transport: TransportName;
  readonly writes: number;
  readonly elections: number;
  /** Of each size of each process that lived as long as it lasted. */
  readonly slopes: readonly (Slope & { readonly peer: number; readonly of: keyof Size })[];
  readonly samples: readonly Sample[];
}

/** What those processes held at one time. */
export interface Sample {
  readonly atMs: number;
  readonly sizes: readonly Size[];
}

/** Has three processes work and lead in turn for so long, and measures what they hold after each round. */
export async function soak({ ms, transport }: SoakOptions): Promise<Soaked> {
  mkdirSync(PLACE, { recursive: true });
  const directory = mkdtempSync(join(PLACE, 'soak-'));
  try {
    const program = join(directory, 'member.mjs');
    await buildProgram(MEMBER, program);
    const trio = await Trio.start(program, directory, transport);
    try {
      return { transport, ...(await watch(trio, ms)) };
    } finally {
      await trio.end();
    }
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** So many rounds are made, however short it is: everything happens once, and a line needs more than its ends. */
const LEAST_SAMPLES = 5;

async function watch(trio: Trio, ms: number): Promise<Omit<Soaked, 'transport'>> {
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
