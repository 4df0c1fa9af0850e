// Builds a service from the manual's program for one process and its recipes for development tools.
import { readDocument, recipesOf } from '../../../docs/documents.ts';

const PROGRAM = recipesOf('src/docs/replicas.md')('SINGLE_PROCESS').code;

/** Each run takes this long, so that a save right after its start arrives during the run. */
const RUN_MS = 700;

/** Calls the module on every tick, as a framework does on every request. */
export const VITE_SERVER = `
import { createServer } from 'vite';
const vite = await createServer({ appType: 'custom', server: { middlewareMode: true, ws: false } });
setInterval(() => vite.ssrLoadModule('/main.mjs'), 50);
`;

function recipe(text: string): string {
  const blocks = readDocument('src/docs/development.md').text.matchAll(/^```javascript\n([\s\S]*?)^```/gm);
  const code = [...blocks].map(([, block = '']) => block).find((block) => block.includes(text));
  if (code === undefined) throw new Error(`no recipe contains ${text}`);
  return code;
}

function replaced(code: string, pattern: RegExp | string, replacement: string): string {
  const result = code.replace(pattern, () => replacement);
  if (result === code) throw new Error(`the manual's program lacks ${pattern}`);
  return result;
}

/** Returns the manual's program, with a job that runs every second and prints its version. */
export function plainProgram(version: number): string {
  const job = `console.log('version ${version} in', String(process.pid), 'at', run.scheduledAt.toISOString());
  await new Promise((done) => setTimeout(done, ${RUN_MS}));`;
  return replaced(replaced(PROGRAM, '*/5', '*'), /console\.log.*/, job);
}

/** Returns the program with every recipe, so that all tools run the same code. */
export function programWithRecipes(version: number): string {
  const withPool = replaced(plainProgram(version), /^const pool = .*\n/m, recipe('globalThis.pool'));
  return replaced(withPool, /^const jobs = .*\n/m, recipe('restart(') + recipe('SIGTERM'));
}

/** Returns the program with every recipe, and with `ending` in place of its schedule. */
export function splitProgram(
  ending = "import { registerJobs } from './work.mjs'; registerJobs(jobs);",
): string {
  return replaced(programWithRecipes(0), /^jobs\.schedule[\s\S]*/m, ending);
}

/** Returns a module whose function registers a schedule, and a poller that counts its running copies. */
export function jobsModule(version: number): string {
  return `export function registerJobs(jobs) {
    ${/^jobs\.schedule[\s\S]*/m.exec(plainProgram(version))?.[0]}
    void jobs.whileLeader(async ({ signal }) => {
      globalThis.pollers = (globalThis.pollers ?? 0) + 1;
      console.log('pollers: ' + globalThis.pollers);
      await new Promise((done) => signal.addEventListener('abort', done));
      globalThis.pollers--;
    });
  }`;
}

/** Adds the server that keeps a service alive, and avoids top-level await, which CommonJS lacks. */
export function asService(program: string): string {
  const imports = /^import .*\n/gm;
  return `import { createServer } from 'node:http';
${program.match(imports)?.join('')}
async function main() {
${program.replace(imports, '')}
createServer().listen(0, '127.0.0.1');
}
main();
`;
}
