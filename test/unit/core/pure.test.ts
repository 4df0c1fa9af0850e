import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { RaftCore, RaftPeerSet } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/core/cluster.ts';
import { candidate, leaderOf } from '../../support/core/helpers.ts';
import { slowTest } from '../../support/sweeps.ts';

const source = fileURLToPath(new URL('../../../src/', import.meta.url));

/** Returns the compiler errors for each of `texts`, compiled as part of src/core. */
async function coreErrors(texts: readonly string[]): Promise<readonly (readonly string[])[]> {
  const { default: ts } = await import('typescript');
  // The compiler uses forward slashes, even on Windows.
  const folder = `${source}core`.replaceAll(sep, '/');
  const config = ts.readConfigFile(`${folder}/tsconfig.json`, ts.sys.readFile).config;
  const { options } = ts.parseJsonConfigFileContent(config, ts.sys, folder);
  const files = new Map(texts.map((text, at) => [`${folder}/text-${at}.ts`, text]));
  const host = ts.createCompilerHost(options);
  const { fileExists, readFile } = host;
  host.fileExists = (name) => files.has(name) || fileExists(name);
  host.readFile = (name) => files.get(name) ?? readFile(name);
  const program = ts.createProgram([...files.keys()], options, host);
  return [...files.keys()].map((name) =>
    program
      .getSemanticDiagnostics(program.getSourceFile(name))
      .map(({ messageText }) => ts.flattenDiagnosticMessageText(messageText, '\n')),
  );
}

/** Examples of impure code, which the compiler must reject in src/core. */
const IMPURE = [
  'setTimeout(() => {}, 1);',
  'setInterval(() => {}, 1);',
  'setImmediate(() => {});',
  'queueMicrotask(() => {});',
  'performance.now();',
  'process.hrtime();',
  'console.log(1);',
  'fetch("http://localhost");',
  'crypto.randomUUID();',
  'import "node:fs";',
];

describe('purity', () => {
  slowTest(
    "the core's tsconfig rejects timers, clocks, networking and Node modules, but accepts pure code",
    async () => {
      const pure = "import { RaftCore } from './core.ts';\nexport const core: typeof RaftCore = RaftCore;";
      const errors = await coreErrors([...IMPURE.map((statement) => `${statement}\nexport {};`), pure]);
      expect(errors.map(({ length }) => length)).toEqual([...IMPURE.map(() => 1), 0]);
    },
  );

  test('the core source does not use Date, Math.random, async functions or globalThis', () => {
    for (const file of readdirSync(`${source}core`, { recursive: true, encoding: 'utf8' }).filter((name) =>
      name.endsWith('.ts'),
    )) {
      const text = readFileSync(`${source}core/${file}`, 'utf8').replaceAll(/\/\*[\s\S]*?\*\/|\/\/.*/g, '');
      expect(text, file).not.toMatch(/\b(Date|Math\.random|await\b|async|globalThis|import\()/);
      for (const [, from] of text.matchAll(/from '([^']*)'/g))
        expect(
          from?.startsWith('.') ? join('core', dirname(file), from).replaceAll(sep, '/') : from,
          file,
        ).toMatch(/^(core\/.*\.ts|eventemitter3|debug)$/);
    }
  });

  test('the same state, input and clock give the same reply and outputs', () => {
    const run = (): unknown[] => {
      let seed = 1;
      const random = (): number => {
        seed = (seed * 16_807) % 2_147_483_647;
        return seed / 2_147_483_647;
      };
      const core = new RaftCore({ peers: new RaftPeerSet({ local: A, members: [A, B, C] }), random });
      const seen: unknown[] = [];
      for (let now = 0; now < 5 * L; now += 40) {
        core.tick(now);
        if (now % 400 === 0) seen.push(core.receivedVote({ peer: candidate(B, now / 400) }, now));
        if (now % 1_000 === 0) seen.push(core.receivedBeat({ peer: leaderOf(C, 20 + now), datums: [] }, now));
        seen.push(...core.takeOutputs(), core.nextDeadline());
      }
      return seen;
    };
    expect(run()).toEqual(run());
  });

  slowTest('RaftCore and RaftNode can be bundled for a browser without Node.js modules', async () => {
    const result = await build({
      stdin: { contents: "export * from './index.ts';", resolveDir: source },
      bundle: true,
      write: false,
      minify: true,
      format: 'esm',
      platform: 'browser',
      metafile: true,
    });
    expect(result.errors).toEqual([]);
    expect(result.warnings).toEqual([]);
    expect(result.outputFiles[0]?.text).not.toMatch(/(from|import|require)\s*\(?\s*["']node:/);
    const inputs = Object.keys(result.metafile.inputs).filter((input) => input.includes('node_modules'));
    expect(inputs.every((input) => /node_modules\/(eventemitter3|debug|ms)\//.test(input))).toBe(true);
  });

  slowTest('a cluster built from the browser bundle elects a leader without Node.js globals', async () => {
    const { outputFiles } = await build({
      stdin: { contents: "export * from './index.ts';", resolveDir: source },
      bundle: true,
      write: false,
      format: 'iife',
      globalName: 'raftbeat',
      platform: 'browser',
    });
    const browser = [
      'AbortController',
      'AbortSignal',
      'structuredClone',
      'setTimeout',
      'clearTimeout',
      'performance',
    ];
    const hidden = ['process', 'Buffer', 'require', 'global', 'setImmediate', 'module'];
    const bundle = outputFiles[0]?.text as string;
    const scope = new Function(...hidden, `const globalThis = { ${browser} }; ${bundle}; return raftbeat;`);
    const { MemoryNetwork, MemoryStore, RaftNode } = scope() as typeof import('raftbeat');
    const network = new MemoryNetwork();
    const members = [A, B, C];
    const nodes = members.map(
      (ip) => new RaftNode({ ip, members, transport: network.transport(), store: new MemoryStore() }),
    );
    await Promise.all(nodes.map((node) => node.start()));
    const leaders = await Promise.all(nodes.map((node) => node.waitForLeader()));
    for (const { ip } of leaders) expect(members).toContain(ip);
    await Promise.all(nodes.map((node) => node.stop()));
  });
});
