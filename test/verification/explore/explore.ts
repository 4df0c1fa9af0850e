import { randomInt } from 'node:crypto';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import { MAX_WORKERS, number } from '../simulation/arguments.ts';
import type { Run } from './serve.ts';
import { SimulationWorker } from './simulation-worker.ts';

const DEFAULT_MINUTES = 10;
const PROGRESS_MS = 30_000;
/** A run abandons its jobs, and the library keeps each running job in memory. A new worker frees them. */
const WORKER_LIFE_MS = 30_000;

export interface Setup {
  /** A file that calls `serve`. */
  readonly simulations: URL;
  /** A run that takes longer counts as hung. */
  readonly limitMs: number;
  readonly print: (line: string) => void;
}

interface Tally {
  readonly name: string;
  runs: number;
  red: number;
  spentMs: number;
}

/** Runs `npm run explore`, and returns whether every run was green. */
export async function explore(args: string[], setup: Setup): Promise<boolean> {
  const { minutes, seed, name } = parse(args);
  setup.print(name === undefined ? `Seed ${seed} and up, for ${minutes} min` : `Seed ${seed} of ${name}`);
  const bundle = await bundleOf(setup.simulations);
  const worker = new SimulationWorker(bundle);
  const names = await worker.names.finally(() => worker.stop());
  if (name === undefined) return new Exploration(bundle, setup, names, seed, minutes).run();
  if (!names.includes(name)) throw new TypeError(`--repeat must be one of ${names.join(', ')}, not ${name}`);
  return repeat(bundle, setup, { name, seed });
}

function parse(args: string[]) {
  const { values } = parseArgs({
    args,
    options: { minutes: { type: 'string' }, seed: { type: 'string' }, repeat: { type: 'string' } },
  });
  if (values.repeat !== undefined && (values.seed === undefined || values.minutes !== undefined))
    throw new TypeError('--repeat runs one seed, so it needs --seed and takes no --minutes');
  const seed = number('seed', values.seed, randomInt(1, 2 ** 31));
  if (!Number.isSafeInteger(seed)) throw new TypeError(`--seed must be an integer, not ${values.seed}`);
  return { minutes: number('minutes', values.minutes, DEFAULT_MINUTES), seed, name: values.repeat };
}

/** The bundle is named by its hash, so that editing the source and repeating a run leaves an exploration alone. */
async function bundleOf(entry: URL): Promise<string> {
  const { metafile } = await build({
    entryPoints: [fileURLToPath(entry)],
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    target: 'node26',
    outdir: 'node_modules/.cache/raftbeat',
    entryNames: 'explore-[hash]',
    outExtension: { '.js': '.mjs' },
    metafile: true,
  });
  return `./${Object.keys(metafile.outputs)[0]}`;
}

async function repeat(bundle: string, { limitMs, print }: Setup, run: Run): Promise<boolean> {
  const worker = new SimulationWorker(bundle);
  const failure = await worker.run(run, limitMs).finally(() => worker.stop());
  print(failure ?? 'The run is green');
  return failure === null;
}

/** Gives each simulation the same amount of time. Each one counts up from the first seed. */
class Exploration {
  readonly #bundle: string;
  readonly #setup: Setup;
  readonly #tallies: readonly Tally[];
  readonly #firstSeed: number;
  readonly #endsAt: number;

  constructor(bundle: string, setup: Setup, names: readonly string[], firstSeed: number, minutes: number) {
    this.#bundle = bundle;
    this.#setup = setup;
    this.#tallies = names.map((name) => ({ name, runs: 0, red: 0, spentMs: 0 }));
    this.#firstSeed = firstSeed;
    this.#endsAt = performance.now() + minutes * 60_000;
  }

  async run(): Promise<boolean> {
    const { print } = this.#setup;
    const progress = setInterval(() => {
      const minutesLeft = Math.max(0, this.#endsAt - performance.now()) / 60_000;
      print(`${summary(this.#tallies)}, ${minutesLeft.toFixed(1)} min left`);
    }, PROGRESS_MS);
    await Promise.all(Array.from({ length: MAX_WORKERS }, () => this.#work())).finally(() =>
      clearInterval(progress),
    );
    for (const tally of this.#tallies) print(`${tally.name}: ${summary([tally])}`);
    print(`In all: ${summary(this.#tallies)}`);
    return this.#tallies.every(({ red }) => red === 0);
  }

  async #work(): Promise<void> {
    while (performance.now() < this.#endsAt) {
      const worker = new SimulationWorker(this.#bundle);
      await worker.names;
      const until = Math.min(this.#endsAt, performance.now() + WORKER_LIFE_MS);
      let isGreen: boolean;
      do isGreen = await this.#runNext(worker);
      while (isGreen && performance.now() < until);
      await worker.stop();
    }
  }

  async #runNext(worker: SimulationWorker): Promise<boolean> {
    const { limitMs, print } = this.#setup;
    const tally = this.#tallies.reduce((least, other) => (other.spentMs < least.spentMs ? other : least));
    const { name } = tally;
    const seed = this.#firstSeed + tally.runs++;
    const startedAt = performance.now();
    const failure = await worker.run({ name, seed }, limitMs);
    tally.spentMs += performance.now() - startedAt;
    if (failure === null) return true;
    tally.red++;
    print(`RED ${name}, seed ${seed}: ${failure.split('\n', 1)[0]}`);
    print(`  npm run explore -- --repeat ${name} --seed ${seed}`);
    return false;
  }
}

function summary(tallies: readonly Tally[]): string {
  const sum = (field: 'runs' | 'red') => tallies.reduce((total, tally) => total + tally[field], 0);
  return `${sum('runs')} runs, ${sum('red')} red`;
}
