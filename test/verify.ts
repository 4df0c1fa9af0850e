// Runs the checks that are too slow for `npm test` or need more than Node: npm run verify -- PART...
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { stripVTControlCharacters } from 'node:util';

interface Part {
  readonly about: string;
  /**
   * The programs that this part requires. If a program is missing, the tests that need it are skipped. If the
   * `CI` environment variable is set, the tests first try to install the missing Debian package.
   */
  readonly needs?: string;
  /** The approximate duration on two idle cores. */
  readonly minutes: number;
  /**
   * Whether this part of the verification is purely CPU-bound and does not depend on real time. Such a part
   * can run at low priority alongside the parts that do depend on real time.
   */
  readonly isDeterministic?: boolean;
  /** Environment variables for the commands. */
  readonly env?: Readonly<Record<string, string>>;
  readonly commands: readonly string[];
}

interface Outcome {
  readonly isGood: boolean;
  readonly skipped: readonly string[];
  readonly violations: readonly string[];
}

interface PartResult extends Outcome {
  readonly summary: string;
}

/** Windows has no `nice`. */
const LOW_PRIORITY = process.platform === 'win32' ? '' : 'nice ';

/** A test that runs at low priority can take several times as long as it does alone. */
const LONG_TIMEOUT = '--testTimeout 1800000';

/** More workers than cores, because many tests wait for timers and sockets. */
const WORKERS = `--maxWorkers ${availableParallelism() + 2}`;

const tests = (...folders: readonly string[]): string =>
  `vitest run --config test/vitest.config.ts ${WORKERS} --project slow ${folders.map((folder) => `test/${folder}`).join(' ')}`;

const PARTS: Readonly<Record<string, Part>> = {
  package: {
    about: 'the published package: types, size, API reference, and use from Node and bundlers',
    minutes: 1,
    commands: [
      'publint --strict',
      'attw --pack .',
      'size-limit',
      'typedoc --options .typedoc.json --emit none',
      'node --import tsx test/compat/package/installed/run.ts',
      tests('compat/package'),
    ],
  },
  install: {
    about: 'installation from a tarball, from a git URL, and with the oldest supported peer dependencies',
    needs: 'git',
    minutes: 1,
    commands: [tests('compat/install')],
  },
  frameworks: {
    about: 'the packed package in Jest, NestJS, Next.js, Bun and Deno, which are installed from npm',
    minutes: 3,
    commands: [tests('compat/frameworks')],
  },
  cli: { about: 'the CLI and the demo', minutes: 1, commands: [tests('integration/cli')] },
  processes: {
    about: 'signals, exits and async context in real processes',
    minutes: 1,
    commands: [tests('integration/processes')],
  },
  sweeps: {
    about:
      'the seed loops and exhaustive sweeps that npm test only samples, and the slow tests that it skips',
    minutes: 2,
    env: { SWEEPS: 'all' },
    commands: [
      'vitest related test/support/sweeps.ts --run --passWithNoTests=false --config test/vitest.config.ts --maxWorkers 100% --project "quick*"',
    ],
  },
  darwin: {
    about: 'the store tests on an imitation of macOS, without /proc',
    minutes: 1,
    commands: ['node --import tsx test/compat/darwin/run.ts'],
  },
  windows: {
    about: 'the packed package on Node for Windows, under Wine',
    needs: 'wine, wine64, micromamba',
    minutes: 3,
    commands: [tests('compat/windows')],
  },
  coverage: {
    about: 'code coverage of npm test, with all sweeps',
    minutes: 3,
    env: { SWEEPS: 'all' },
    commands: ['vitest run --config test/vitest.config.ts --maxWorkers 100% --project "quick*" --coverage'],
  },
  examples: {
    about: 'the example programs',
    needs: 'redis-server and postgresql for some tests',
    minutes: 1,
    commands: [tests('integration/examples')],
  },
  docs: {
    about: 'the long-running programs in the README and the manual',
    needs: 'postgresql for replicas',
    minutes: 1,
    commands: [tests('integration/docs')],
  },
  schedules: {
    about: 'cron schedules through deploys, crashes and pauses, in real processes and on virtual time',
    needs: 'postgresql for replicas',
    minutes: 1,
    commands: [tests('integration/schedules')],
  },
  brokers: {
    about: 'the NATS and Redis transports, and DNS discovery',
    needs: 'nats-server, redis-server, dnsmasq-base',
    minutes: 1,
    commands: [tests('integration/brokers')],
  },
  replicas: {
    about:
      'elections through a shared record: PostgreSQL with standbys and PgBouncer, real processes, and 1,000 simulated runs',
    needs: 'postgresql, pgbouncer, pm2',
    minutes: 2,
    commands: [tests('integration/replicas', 'verification/replicas')],
  },
  records: {
    about:
      'replicas on a Kubernetes API server, a MongoDB replica set, MariaDB and MySQL, and the Kubernetes manifests',
    needs: 'Linux, micromamba, mariadb-server-core, mariadb-client-core',
    minutes: 8,
    commands: [tests('integration/records')],
  },
  browser: {
    about: 'the status page, the playground and the documentation site',
    needs: 'chromium',
    minutes: 3,
    commands: [tests('integration/browser', 'integration/playground')],
  },
  disks: {
    about: 'truncated and corrupt stores, and the store contract against broken implementations',
    minutes: 1,
    commands: [tests('integration/disks')],
  },
  upgrades: {
    about: 'API, storage and wire compatibility with released versions',
    minutes: 1,
    commands: [tests('compat/upgrades')],
  },
  operations: {
    about: 'the runbook commands, deployment files and alert rules',
    needs: 'Linux; pm2, docker-compose and prometheus for some tests',
    minutes: 2,
    commands: [tests('integration/operations')],
  },
  security: {
    about: 'security and fuzz tests of the transports',
    minutes: 1,
    commands: [tests('stress/security', 'stress/fuzz')],
  },
  simulation: {
    about: 'deterministic fault simulation on virtual time',
    minutes: 1,
    isDeterministic: true,
    commands: [`${tests('verification/simulation')} ${LONG_TIMEOUT}`],
  },
  traces: { about: 'replay of recorded Nacos traces', minutes: 1, commands: [tests('compat/traces')] },
  nacos: {
    about: 'mixed clusters with emulated Nacos peers, with failovers under load',
    minutes: 3,
    commands: [tests('compat/nacos')],
  },
  model: {
    about: 'bounded model checking of small clusters',
    minutes: 2,
    isDeterministic: true,
    commands: [`${tests('verification/model')} ${LONG_TIMEOUT}`],
  },
  'seeded-bugs': {
    about: 'seeded bugs that the simulator, the model checker or a scenario must detect',
    minutes: 3,
    commands: [tests('verification/seeded-bugs')],
  },
  mutation: {
    about:
      'mutation testing of the core, the node, jobs, HTTP authentication, schedules, operator actions, replicas and fromEnv',
    minutes: 70,
    commands: ['node --import tsx test/verification/mutation/run.ts'],
  },
  chaos: {
    about: 'chaos and soak tests with real processes',
    needs: 'Linux, root, and seven Debian packages',
    minutes: 4,
    commands: [tests('stress/chaos', 'stress/soak')],
  },
  benchmarks: {
    about: 'a short run of each benchmark',
    needs: 'etcd-server, redis-server and iproute2 for comparisons',
    minutes: 4,
    commands: ['node --import tsx test/bench/run.ts'],
  },
};

const FORMER_NAMES: Readonly<Record<string, string>> = {
  commands: 'cli',
  defects: 'seeded-bugs',
  enemies: 'security',
  storms: 'chaos',
};

const names = process.argv.slice(2).map((name) => FORMER_NAMES[name] ?? name);
const chosen = names.includes('all') ? Object.keys(PARTS) : names;
const unknown = chosen.filter((name) => PARTS[name] === undefined);
if (unknown.length > 0) console.error(`unknown part: ${unknown.join(', ')}`);
if (unknown.length > 0 || chosen.length === 0) {
  list();
  process.exitCode = unknown.length > 0 ? 2 : 0;
} else if (!(await verify(chosen))) process.exitCode = 1;

function list(): void {
  console.log('Usage: npm run verify -- PART...   ("all" runs every part)\n');
  for (const [name, { about, needs, minutes }] of Object.entries(PARTS))
    console.log(
      `  ${name.padEnd(12)}${`${minutes} min`.padStart(6)}  ${about}${needs === undefined ? '' : ` (needs ${needs})`}`,
    );
}

/** Runs the parts, prints a summary, and returns whether all of them passed. */
async function verify(parts: readonly string[]): Promise<boolean> {
  if (!(await run('npm run --silent build', false)).isGood) return false;
  const foreground = parts.filter((name) => PARTS[name]?.isDeterministic !== true);
  const background = parts.filter((name) => !foreground.includes(name));
  const lanes = [runParts(foreground, false), runParts(background, foreground.length > 0)];
  const results = (await Promise.all(lanes)).flat();
  const lines = results.flatMap(({ summary, skipped }) => [summary, ...skipped.map((line) => `  ${line}`)]);
  console.log(`\n${[...lines, ...results.flatMap(({ violations }) => violations)].join('\n')}`);
  return results.every(({ isGood }) => isGood);
}

async function runParts(parts: readonly string[], inBackground: boolean): Promise<readonly PartResult[]> {
  const results: PartResult[] = [];
  for (const name of parts) {
    const start = performance.now();
    const outcomes: Outcome[] = [];
    const { commands = [], env } = PARTS[name] ?? {};
    for (const command of commands)
      outcomes.push(await run(command, inBackground, `\n== ${name}: ${command}\n`, env));
    const isGood = outcomes.every((outcome) => outcome.isGood);
    const seconds = Math.round((performance.now() - start) / 1_000);
    results.push({
      isGood,
      summary: `${name.padEnd(12)}${seconds.toString().padStart(6)} s  ${isGood ? 'passed' : 'FAILED'}`,
      skipped: [...new Set(outcomes.flatMap(({ skipped }) => skipped))],
      violations: outcomes.flatMap(({ violations }) => violations),
    });
  }
  return results;
}

/**
 * Runs a command, and collects its "skipped:" lines and the "violation:" lines of failed chaos runs. Its
 * output is streamed, or printed at the end if it runs in the background.
 */
async function run(
  command: string,
  inBackground: boolean,
  heading = '',
  env: Part['env'] = {},
): Promise<Outcome> {
  if (!inBackground) process.stdout.write(heading);
  const child = spawn(inBackground ? LOW_PRIORITY + command : command, {
    shell: true,
    env: { ...process.env, ...env },
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const [from, to] of [
    [child.stdout, process.stdout],
    [child.stderr, process.stderr],
  ] as const)
    from.setEncoding('utf8').on('data', (text: string) => {
      output += text;
      if (!inBackground) to.write(text);
    });
  const [code] = await once(child, 'close');
  if (inBackground) process.stdout.write(heading + output);
  return {
    isGood: code === 0,
    skipped: output.match(/^skipped: .+$/gm) ?? [],
    violations: stripVTControlCharacters(output).match(/^violation: .+$/gm) ?? [],
  };
}
