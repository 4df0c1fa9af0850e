import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Patch } from '../../support/bundled.ts';
import { areInstalled } from '../../support/debian.ts';
import { reportSkip } from '../../support/skips.ts';
import type { ChaosReport, DriverSettings } from './chaos-run.ts';
import { check, type Findings, type Journals } from './check.ts';
import { run } from './commands.ts';
import { FAULTS } from './faults.ts';
import { buildPrograms } from './programs.ts';
import { readLines } from './records.ts';
import type { TransportName } from './settings.ts';

/**
 * The directory for each run's files. It is inside node_modules, so that the programs can resolve their
 * dependencies.
 */
const CACHE_DIR = fileURLToPath(new URL('../../../node_modules/.cache/raftbeat/', import.meta.url));
/** Required programs and their Debian packages. */
const PROGRAMS: readonly (readonly [program: string, packageName: string])[] = [
  ['ip', 'iproute2'],
  ['vde_switch', 'vde2'],
  ['wirefilter', 'vde-wirefilter'],
  ['nft', 'nftables'],
  ['xfs_io', 'xfsprogs'],
  ['mkfs.ext4', 'e2fsprogs'],
  ['faketime', 'faketime'],
];
/** Private mount, network and pid namespaces guarantee cleanup however the run ends. */
const UNSHARE_FLAGS = ['--mount', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];

export interface ChaosOptions {
  readonly seed: number;
  readonly ms: number;
  readonly transport: TransportName;
  /** Seeded bugs to build into the nodes. */
  readonly patches?: readonly Patch[];
  /** Whether the ledger checks fencing tokens. @default true */
  readonly checksTokens?: boolean;
  /** The names of the faults that may happen. @default all */
  readonly faults?: readonly string[];
  /** The time limit for agreeing on a leader after the faults end. @default ten election timeouts */
  readonly recoveryBoundMs?: number;
}

/** The result of a chaos run: its report, the nodes' journals, and what the checker found in them. */
export interface ChaosResult extends Findings {
  readonly report: ChaosReport;
  readonly journals: Journals;
  /**
   * The directory with the report and the journals. Null if there was no violation, because a successful run
   * deletes the directory.
   */
  readonly records: string | null;
}

/** Whether chaos tests can run on this machine. If not, prints why. */
export async function canRunChaos(): Promise<boolean> {
  if (process.platform === 'linux' && process.getuid?.() === 0) return areInstalled(PROGRAMS);
  reportSkip('chaos tests, which need Linux, and root for network namespaces and file systems');
  return false;
}

/** Runs a chaos test, and checks its report and the nodes' journals for violations. */
export async function runChaos({
  seed,
  ms,
  transport,
  patches = [],
  checksTokens = true,
  faults = Object.keys(FAULTS),
  recoveryBoundMs,
}: ChaosOptions): Promise<ChaosResult> {
  await mkdir(CACHE_DIR, { recursive: true });
  const records = await mkdtemp(join(CACHE_DIR, 'chaos-'));
  const programs = await buildPrograms(records, patches);
  const settings: DriverSettings = {
    seed,
    ms,
    transport,
    checksTokens,
    faults,
    records,
    fakeClock: await fakeClock(),
    ...programs,
  };
  const [code] = await once(spawnIsolated(programs.driver, settings), 'exit');
  if (code !== 0)
    throw new Error(`the chaos run with seed ${seed} exited with ${code}; its records are in ${records}`);
  const report: ChaosReport = JSON.parse(readFileSync(join(records, 'report.json'), 'utf8'));
  const journals = readJournals(records);
  const findings = check(journals, report, recoveryBoundMs);
  const isKept = findings.violations.length > 0;
  if (!isKept) await rm(records, { recursive: true });
  return { ...findings, report, journals, records: isKept ? records : null };
}

function spawnIsolated(program: string, settings: DriverSettings): ChildProcess {
  const args = [...UNSHARE_FLAGS, process.execPath, program, JSON.stringify(settings)];
  return spawn('unshare', args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
}

function readJournals(records: string): Journals {
  const files = readdirSync(records).filter((name) => name.endsWith('.jsonl'));
  return new Map(files.map((name) => [basename(name, '.jsonl'), readLines(join(records, name))]));
}

/** Returns the library that `faketime` preloads. */
async function fakeClock(): Promise<string> {
  const files = (await run('dpkg', '--listfiles', 'libfaketime')).split('\n');
  const file = files.find((each) => basename(each) === 'libfaketimeMT.so.1');
  if (file === undefined) throw new Error('libfaketime has no libfaketimeMT.so.1');
  return file;
}
