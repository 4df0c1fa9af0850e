import { readdirSync, readFileSync } from 'node:fs';
import { transformSync } from 'esbuild';
import { CallLimit } from '../../../src/runtime/call-limit.ts';
import type { Workspace } from '../../docs/workspace.ts';
import { freeAddresses } from '../../support/ports.ts';
import { type Run, until } from '../../support/runs.ts';
import type { Program } from './programs.ts';
import type { Event } from './stand-ins/job.ts';

const STAND_INS = new URL('stand-ins/', import.meta.url);

/** If all processes loaded at once, they would starve the running ones of CPU time. */
const startups = new CallLimit(3);

export interface Observed extends Event {
  readonly instance: Run;
}

/** The processes of one program, whose job is slow and ignores its signal. */
export class Fleet {
  readonly #workspace: Workspace;
  /** Every process so far, with its environment. */
  readonly #instances = new Map<Run, NodeJS.ProcessEnv>();
  #finishedMs = 0;

  private constructor(workspace: Workspace) {
    this.#workspace = workspace;
  }

  /** Starts two replicas or three nodes. */
  static async start(workspace: Workspace, program: Program, env: NodeJS.ProcessEnv): Promise<Fleet> {
    install(workspace, program);
    const fleet = new Fleet(workspace);
    const members = await freeAddresses(/\b(startJobs|Replica)\(/.test(program.code) ? 2 : 3);
    const shared = {
      ...env,
      NODE_ENV: 'development',
      PORT: '0',
      RAFTBEAT_MEMBERS: members.join(),
      RAFTBEAT_UI_TOKEN: 'x'.repeat(16),
    };
    await Promise.all(members.map((ip) => fleet.#launch({ ...shared, RAFTBEAT_ADDRESS: ip })));
    return fleet;
  }

  get output(): string {
    return [...this.#instances.keys()].map(({ output }) => output).join('---\n');
  }

  /** Returns the events with this name, oldest first. */
  events(name: Event['name']): readonly Observed[] {
    const pattern = new RegExp(`^event (\\{"name":"${name}".*)\n`, 'gm');
    return [...this.#instances.keys()]
      .flatMap((instance) =>
        [...instance.stdout.matchAll(pattern)].map(([, json = '']) => ({ ...JSON.parse(json), instance })),
      )
      .toSorted((a, b) => a.atMs - b.atMs);
  }

  /** Waits for a matching event, and returns the latest one. */
  event(name: Event['name'], matches: (event: Observed) => boolean): Promise<Observed> {
    return until(
      () => this.events(name).findLast(matches) ?? null,
      () => `"${name}" in\n${this.output}`,
    );
  }

  /** Waits until an attempt is in progress. */
  attempt(): Promise<Observed> {
    return this.event('started', ({ dueMs }) => dueMs > this.#finishedMs);
  }

  /** Lets every run that has started end. */
  finish(): void {
    this.#finishedMs = Math.max(...this.events('started').map(({ dueMs }) => dueMs));
    this.#workspace.write('finish', `${this.#finishedMs}`);
  }

  replace(instance: Run): Promise<void> {
    return this.#launch(this.#instances.get(instance) ?? {});
  }

  #launch(env: NodeJS.ProcessEnv): Promise<void> {
    return startups.run(async () => {
      const instance = this.#workspace.run(['main.js', '0'], env);
      this.#instances.set(instance, env);
      await instance.says(/^event \{"name":"ready"/m);
    });
  }
}

/** Writes the program and the stand-ins. Its records get a unique name, because the programs share their servers. */
function install(workspace: Workspace, { code, files = {} }: Program): void {
  const service = crypto.randomUUID();
  const tsconfigRaw = { compilerOptions: { experimentalDecorators: true } };
  const write = (name: string, text: string): void =>
    workspace.write(
      name,
      transformSync(text.replaceAll("'billing", `'${service}`), { loader: 'ts', tsconfigRaw }).code,
    );
  for (const name of readdirSync(STAND_INS)) write(name, readFileSync(new URL(name, STAND_INS), 'utf8'));
  for (const [name, text] of Object.entries({ ...files, 'main.js': code }))
    write(
      name,
      text
        .replaceAll(/'raftbeat\/(jobs|schedule|nestjs)'/g, "'./$1.ts'")
        .replaceAll(/inKubernetes\('[\w-]+'/g, '$&, { directory: process.env.ACCOUNT }'),
    );
  workspace.write('finish', '0');
}
