// Runs the checks that are too slow for `npm test` or need more than Node: npm run verify -- [--brief] PART...
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { stripVTControlCharacters } from 'node:util';
import { ignoreShellSettings } from './support/shell-settings.ts';
import { tarball } from './support/tarball.ts';

ignoreShellSettings();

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
  /** Commands that must not run beside other parts, except deterministic ones. `TARBALL` stands for the packed package. */
  readonly commands?: readonly string[];
  /** Test folders. Those of all chosen parts share one run, so that no worker waits for the end of a part. */
  readonly folders?: readonly string[];
}

interface Step extends Pick<Part, 'commands' | 'env'> {
  readonly name: string;
}

interface Outcome {
  readonly isGood: boolean;
  readonly skipped: readonly string[];
  readonly violations: readonly string[];
}

interface StepResult extends Outcome {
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

const onPostgres = (version: string): Part => ({
  about: `the suites of the PostgreSQL record on version ${version}`,
  needs: 'Linux, micromamba, postgresql, pgbouncer, pm2',
  minutes: 4,
  env: { POSTGRES_VERSION: version },
  commands: [
    tests(
      'integration/replicas',
      'integration/records/faults/postgres.test.ts',
      'integration/schedules/run-lease/postgres.test.ts',
    ),
  ],
});

const PARTS: Readonly<Record<string, Part>> = {
  types: {
    about: 'type checks of the source, the tests and the examples',
    minutes: 2,
    isDeterministic: true,
    commands: ['npm run --silent typecheck'],
  },
  package: {
    about: 'the published package: types, size, and use from Node and bundlers',
    minutes: 1,
    commands: [
      'publint --strict TARBALL',
      'attw TARBALL',
      'size-limit',
      'node test/compat/package/installed/run.ts',
      tests('compat/package'),
    ],
  },
  install: {
    about: 'installation from a tarball, from a git URL, and with the oldest supported peer dependencies',
    needs: 'git',
    minutes: 1,
    folders: ['compat/install'],
  },
  frameworks: {
    about: 'the packed package in Jest, NestJS, Next.js, Bun and Deno, which are installed from npm',
    needs: 'postgresql',
    minutes: 6,
    folders: ['compat/frameworks'],
  },
  cli: { about: 'the CLI and the demo', minutes: 1, folders: ['integration/cli'] },
  processes: {
    about: 'signals, exits and async context in real processes',
    minutes: 1,
    folders: ['integration/processes'],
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
    commands: ['node test/compat/darwin/run.ts'],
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
    needs: 'redis-server, postgresql and micromamba for some tests',
    minutes: 1,
    folders: ['integration/examples'],
  },
  docs: {
    about: 'the long-running programs in the README and the manual',
    needs: 'postgresql for replicas, nginx',
    minutes: 1,
    folders: ['integration/docs'],
  },
  'slow-jobs': {
    about:
      "each page's first schedule and each framework example, with a slow job, in a pause, a deploy and kill -9",
    needs: 'Linux, micromamba, postgresql, mariadb-server-core, mariadb-client, redis-server',
    minutes: 3,
    commands: [tests('integration/slow-jobs')],
  },
  schedules: {
    about: 'cron schedules through deploys, crashes and pauses, in real processes and on virtual time',
    needs: 'postgresql for replicas',
    minutes: 1,
    folders: ['integration/schedules'],
  },
  brokers: {
    about: 'the NATS and Redis transports, PubSubTransport on four brokers, and DNS discovery',
    needs: 'nats-server, redis-server, mosquitto, postgresql, rabbitmq-server, dnsmasq-base',
    minutes: 5,
    folders: ['integration/brokers'],
  },
  replicas: {
    about:
      'elections through a shared record: PostgreSQL with standbys and PgBouncer, real processes, and 1,000 simulated runs',
    needs: 'postgresql, pgbouncer, pm2',
    minutes: 2,
    folders: ['integration/replicas', 'verification/replicas'],
  },
  records: {
    about:
      'replicas on Kubernetes, MongoDB, MariaDB and MySQL, connection faults on those and PostgreSQL, and the Kubernetes manifests',
    needs: 'Linux, micromamba, postgresql, mariadb-server-core, mariadb-client-core',
    minutes: 12,
    folders: ['integration/records'],
  },
  'postgres-14': onPostgres('14'),
  'postgres-18': onPostgres('18'),
  newest: {
    about: 'the tests of the optional peers and client libraries, on their newest releases',
    needs: 'the servers of brokers, replicas and records',
    minutes: 15,
    commands: ['node test/compat/newest/run.ts'],
  },
  browser: {
    about:
      'an election in a browser, the status page, the playground and the documentation site with its API reference',
    needs: 'chromium, nginx',
    minutes: 4,
    folders: ['integration/browser', 'integration/playground'],
  },
  disks: {
    about: 'truncated and corrupt stores, and the store contract against broken implementations',
    minutes: 1,
    folders: ['integration/disks'],
  },
  upgrades: {
    about: 'the API snapshot, stored formats, and upgrades from the previous release',
    needs: 'postgresql for replicas',
    minutes: 3,
    folders: ['compat/upgrades'],
  },
  operations: {
    about: 'the runbook commands, deployment files and alert rules',
    needs: 'Linux; pm2, docker-compose and prometheus for some tests',
    minutes: 2,
    folders: ['integration/operations'],
  },
  compose: {
    about: "the deployment guide's Dockerfile and Compose commands, in real containers",
    needs: 'a running Docker engine with Compose, openssl',
    minutes: 2,
    commands: [tests('integration/compose')],
  },
  security: {
    about: 'security and fuzz tests of the transports',
    minutes: 1,
    folders: ['stress/security', 'stress/fuzz'],
  },
  scripts: {
    about: 'a short run of the scripts in test/README.md that no other part starts',
    needs: 'Linux for one of them',
    minutes: 1,
    commands: [
      'npm run --silent sim -- --seeds 8',
      'npm run --silent model -- --terms 1',
      'npm run --silent traces',
      'node test/stress/soak/run.ts --minutes 0',
      // It reads CPU times from /proc.
      ...(process.platform === 'linux' ? ['node test/stress/security/run.ts --rounds 1'] : []),
    ],
  },
  simulation: {
    about: 'deterministic fault simulation on virtual time',
    minutes: 1,
    isDeterministic: true,
    commands: [`${tests('verification/simulation', 'verification/explore')} ${LONG_TIMEOUT}`],
  },
  aging: {
    about: 'leaks and slowdowns in 10,000 leader changes and a year of daily runs, on virtual time',
    minutes: 4,
    isDeterministic: true,
    commands: [`${tests('stress/aging')} ${LONG_TIMEOUT} --silent=false`],
  },
  traces: { about: 'replay of recorded Nacos traces', minutes: 1, folders: ['compat/traces'] },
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
      'mutation testing of the core, the node, jobs, HTTP authentication, buses, schedules, operator actions, replicas, fromEnv and NestJS',
    minutes: 180,
    commands: ['node test/verification/mutation/run.ts'],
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
    commands: ['node test/bench/run.ts'],
  },
};

const isBrief = process.argv.includes('--brief');
if (isBrief) process.env['VERIFY_BRIEF'] = 'true';
const names = process.argv.slice(2).filter((word) => word !== '--brief');
const chosen = names.includes('all') ? Object.keys(PARTS) : names;
const unknown = chosen.filter((name) => PARTS[name] === undefined);
if (unknown.length > 0) console.error(`unknown part: ${unknown.join(', ')}`);
if (unknown.length > 0 || chosen.length === 0) {
  list();
  process.exitCode = unknown.length > 0 ? 2 : 0;
} else if (!(await verify(chosen))) process.exitCode = 1;

function list(): void {
  console.log(
    'Usage: npm run verify -- [--brief] PART...\n"all" runs every part. --brief tries fewer seeds, versions and servers.\n',
  );
  for (const [name, { about, needs, minutes }] of Object.entries(PARTS))
    console.log(
      `  ${name.padEnd(12)}${`${minutes} min`.padStart(6)}  ${about}${needs === undefined ? '' : ` (needs ${needs})`}`,
    );
}

/** Runs the parts, prints a summary, and returns whether all of them passed. */
async function verify(parts: readonly string[]): Promise<boolean> {
  if (!(await run('npm run --silent build', false)).isGood) return false;
  // Pack once for all parts.
  tarball();
  const foreground = parts.filter((name) => PARTS[name]?.isDeterministic !== true);
  const background = parts.filter((name) => !foreground.includes(name));
  const lanes = [runSteps(stepsOf(foreground), false), runSteps(stepsOf(background), foreground.length > 0)];
  const results = (await Promise.all(lanes)).flat();
  const lines = results.flatMap(({ summary, skipped }) => [summary, ...skipped.map((line) => `  ${line}`)]);
  console.log(`\n${[...lines, ...results.flatMap(({ violations }) => violations)].join('\n')}`);
  return results.every(({ isGood }) => isGood);
}

/** Returns one step for all parts that have `folders`, and then one for each other part. */
function stepsOf(parts: readonly string[]): readonly Step[] {
  const sharing = parts.filter((name) => PARTS[name]?.folders !== undefined);
  const folders = sharing.flatMap((name) => PARTS[name]?.folders ?? []);
  const separate = parts.filter((name) => !sharing.includes(name)).map((name) => ({ name, ...PARTS[name] }));
  return sharing.length === 0
    ? separate
    : [
        { name: sharing.join(', '), commands: [tests(...folders)], env: isBrief ? {} : { SWEEPS: 'all' } },
        ...separate,
      ];
}

async function runSteps(steps: readonly Step[], inBackground: boolean): Promise<readonly StepResult[]> {
  const results: StepResult[] = [];
  for (const { name, commands = [], env } of steps) {
    const start = performance.now();
    const outcomes: Outcome[] = [];
    for (const command of commands.map((text) => text.replace('TARBALL', () => `"${tarball()}"`)))
      outcomes.push(await run(command, inBackground, `\n== ${name}: ${command}\n`, env));
    const isGood = outcomes.every((outcome) => outcome.isGood);
    const seconds = Math.round((performance.now() - start) / 1_000);
    results.push({
      isGood,
      summary: `${seconds.toString().padStart(5)} s  ${isGood ? 'passed' : 'FAILED'}  ${name}`,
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
