import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { Stryker } from '@stryker-mutator/core';
import { ignoreShellSettings } from '../../support/shell-settings.ts';

ignoreShellSettings();
// The runner does not load Vitest's configuration, which sets this.
process.env['NODE_ENV'] = 'test';

type MutantResult = Awaited<ReturnType<Stryker['runMutationTest']>>[number];

/**
 * The source files of each part, and its minimum mutation score in percent. `runner.js` lists the tests of
 * each part. A part that has never been measured has no minimum, and only reports its score.
 */
const PARTS = {
  core: { files: /^src\/core\//, threshold: 95 },
  node: {
    files: /^src\/(wire(?!\/(schedules|time)\.)|node|runtime(?!\/(jobs|operations)))\//,
    threshold: 93,
  },
  jobs: { files: /^src\/runtime\/jobs\//, threshold: 93 },
  operations: { files: /^src\/(runtime\/operations\/|wire\/(schedules|time)\.)/, threshold: null },
  balance: { files: /^src\/host\/(balance\.|suspicion\.|heartbeats\/)/, threshold: null },
  auth: { files: /^src\/transports\/http\/auth\.ts/, threshold: 93 },
  bus: { files: /^src\/transports\/(broker\/|pubsub\/|redis\/|nats\.|shared\/secret\.)/, threshold: 93 },
  schedule: { files: /^src\/(schedule|jobs)\//, threshold: 90 },
  replicas: { files: /^src\/replicas\//, threshold: 93 },
  env: { files: /^src\/env\//, threshold: 93 },
  nestjs: { files: /^src\/nestjs\//, threshold: null },
} as const;
type Part = keyof typeof PARTS;

/** These files are left out, because only tests against a real server can detect their mutants. */
const NEEDS_SERVER =
  '!src/replicas/{postgres/@(driver|sql|table|transaction),mysql/@(connection|errors|index|row|sql),kubernetes/api}.ts';

// Some mutants are killed only by a case that `npm test` leaves to the `sweeps` part.
process.env['SWEEPS'] ??= 'all';

const { values } = parseArgs({ options: { mutate: { type: 'string' }, part: { type: 'string' } } });
const wanted = values.mutate?.split(',') ?? sourceFiles();

const names = Object.keys(PARTS) as readonly Part[];
const chosen = names.filter((name) => values.part === undefined || name === values.part);
if (chosen.length === 0) {
  console.error(`unknown part "${values.part}"; the parts are ${names.join(', ')}`);
  process.exitCode = 2;
}

for (const part of chosen) {
  const mutants = await runPart(part);
  // Mutants that fail type checking do not count.
  report(
    part,
    mutants.filter(({ status }) => status !== 'Ignored' && status !== 'CompileError'),
  );
}

function sourceFiles(): readonly string[] {
  const paths = readdirSync('src', { recursive: true, encoding: 'utf8' });
  return paths.filter((path) => path.endsWith('.ts')).map((path) => `src/${path}`);
}

/** Runs Stryker on the selected files of `part`. */
async function runPart(part: Part): Promise<readonly MutantResult[]> {
  const mutate = wanted.filter((path) => PARTS[part].files.test(path));
  if (mutate.length === 0) return [];
  process.env['MUTATION_PART'] = part;
  const work = mkdtempSync(join(tmpdir(), 'raftbeat-mutation-'));
  try {
    const stryker = new Stryker({
      mutate: [...mutate, NEEDS_SERVER],
      testRunner: 'bundled',
      plugins: ['runner', 'texts', 'types'].map((name) => `./test/verification/mutation/${name}.js`),
      ignorers: ['texts'],
      checkers: ['types'],
      ignorePatterns: ['/dist', '/coverage', '/.docs'],
      tempDirName: join(work, 'sandbox'),
      coverageAnalysis: 'perTest',
      concurrency: 1,
      // A runner's memory grows with every test that it runs, until it spends most of its time collecting garbage.
      maxTestRunnerReuse: 100,
      // The timeouts are long, so that a mutant fails because of a test, and not because the machine is busy.
      timeoutMS: 60_000,
      dryRunTimeoutMinutes: 20,
      reporters: ['progress-append-only'],
      allowEmpty: false,
    });
    return await stryker.runMutationTest();
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

/** Prints the surviving mutants, the score per file, and the total. */
function report(part: Part, all: readonly MutantResult[]): void {
  if (all.length === 0) return;
  for (const mutant of all) if (!isKilled(mutant)) console.log(`survived: ${textOf(mutant)}`);
  for (const file of new Set(all.map(fileOf)))
    console.log(`${file}: ${shareOf(all.filter((mutant) => fileOf(mutant) === file))}`);
  const { threshold } = PARTS[part];
  console.log(
    `mutation of ${part}: ${shareOf(all)}; ${threshold === null ? 'no minimum' : `${threshold} % required`}`,
  );
  if (threshold !== null && percentOf(all) < threshold) process.exitCode = 1;
}

function isKilled({ status }: MutantResult): boolean {
  return status === 'Killed' || status === 'Timeout';
}

function percentOf(all: readonly MutantResult[]): number {
  return (100 * all.filter(isKilled).length) / all.length;
}

function shareOf(all: readonly MutantResult[]): string {
  return `${percentOf(all).toFixed(1)} % of ${all.length} mutants killed`;
}

function fileOf({ fileName }: MutantResult): string {
  return relative(process.cwd(), fileName);
}

/** Returns the changed line before and after: `src/core/a.ts:7: if (a < 0) return; => if (true) return;`. */
function textOf(mutant: MutantResult): string {
  const { start, end } = mutant.location;
  const line = readFileSync(mutant.fileName, 'utf8').split('\n')[start.line - 1] ?? '';
  const rest = start.line === end.line ? line.slice(end.column - 1) : '';
  const mutated = `${line.slice(0, start.column - 1)}${mutant.replacement}${rest}`;
  return `${fileOf(mutant)}:${start.line}: ${line} => ${mutated}`.replace(/\s+/g, ' ');
}
