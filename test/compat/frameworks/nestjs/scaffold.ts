import { cpSync } from 'node:fs';
import type { Project } from '../project.ts';

/** The major versions of `@nestjs/core` and `@nestjs/schedule`. */
export interface Versions {
  readonly nest: number;
  readonly schedule: number;
}

/** The dot hides these files from the repository's `tsc`. Each project checks them with its own settings. */
const FIXTURES = new URL('.app', import.meta.url);

/** Runs the generator behind `nest new`, without the CLI's prompts and its hundreds of dependencies. */
const GENERATE = `
const { NodeWorkflow } = require('@angular-devkit/schematics/tools');
const root = process.cwd();
const options = { name: 'app', directory: '.', type: 'cjs', observe: false };
new NodeWorkflow(root, { resolvePaths: [root], schemaValidation: true })
  .execute({ collection: '@nestjs/schematics', schematic: 'application', options })
  .subscribe();`;

const UNUSED_TOOLS = /lint|prettier|^globals$|^ts-loader$|^@nestjs\/(cli|mau|schematics)$/;

/** Creates and compiles a new NestJS project with raftbeat. Its Jest and TypeScript settings are unchanged. */
export async function scaffold(project: Project, { nest, schedule }: Versions): Promise<void> {
  const generator = [`@nestjs/schematics@${nest}`, `typescript@${nest < 12 ? 5 : 6}`];
  await project.exec('npm', 'install', '--prefix', '.', '--no-save', '--prefer-offline', ...generator);
  await project.exec('node', '--eval', GENERATE);
  const manifest = JSON.parse(project.read('package.json'));
  for (const name of Object.keys(manifest.devDependencies))
    if (UNUSED_TOOLS.test(name)) delete manifest.devDependencies[name];
  project.write('package.json', JSON.stringify(manifest));
  await project.install('croner', 'pg@8', '@types/pg@8', `@nestjs/schedule@${schedule}`);

  cpSync(FIXTURES, project.root, { recursive: true });
  if (nest < 10) edit(project, 'src/main.ts', { 'listen(3000)': 'listen(process.env.PORT ?? 3000)' });
  edit(project, 'src/main.ts', { '?? 3000)': "?? 3000, '127.0.0.1');\nconsole.log('listening')" });
  addRaftbeatModule(project);
  await project.exec(project.bin('tsc'), '--project', 'tsconfig.build.json');
}

function addRaftbeatModule(project: Project): void {
  edit(project, 'src/app.module.ts', {
    '@Module(': "import { RaftbeatModule } from 'raftbeat/nestjs';\nimport { Reports } from './reports';\n$&",
    'imports: []': 'imports: [RaftbeatModule.forRoot()]',
    '[AppService]': '[AppService, Reports]',
  });
  edit(project, 'src/main.ts', {
    'async function': `
      import { dashboard } from 'raftbeat/dashboard';
      import { ELECTOR } from 'raftbeat/nestjs';
      import { authorize } from './authorize';
      $&`,
    'await app.listen': "app.use('/jobs', dashboard(app.get(ELECTOR), { authorize, controls: true }));\n$&",
  });
}

function edit(project: Project, path: string, replacements: Readonly<Record<string, string>>): void {
  for (const [from, to] of Object.entries(replacements)) {
    const text = project.read(path);
    if (!text.includes(from)) throw new Error(`${path} does not contain ${from}`);
    project.write(path, text.replace(from, to));
  }
}
