import { expect, test } from 'vitest';
import { PRIMARY, stopWorker } from '../../../support/cluster-worker.ts';
import type { Project } from '../project.ts';
import { singleNode } from './service.ts';

const REJECTIONS: Readonly<Record<string, RegExp>> = {
  date: /^Reports.send in AppModule: a date .* Use a cron expression/,
  utcOffset: /^Reports.send in AppModule: utcOffset .* Set timeZone/,
  waitForCompletion: /^Reports.send in AppModule: waitForCompletion: false .* Remove it/,
  initialDelay: /^Reports.send in AppModule: initialDelay .* Remove it/,
  threshold: /^Reports.send in AppModule: threshold .* use catchUp/,
  unrefTimeout: /^Reports.send in AppModule: unrefTimeout .* Remove it/,
  unknownOption: /^Reports.send in AppModule: .* did you mean "timeZone"/,
  minified: /^ab.send in AppModule: .* Set the name option/,
  mixin: /^\w+.send in AppModule: .* Set the name option/,
  duplicateName: /^Reports.send in AppModule: the name "x" is already used by Reports.send in AppModule/,
  twoModules: /^Shared.send in OtherModule: .* already used by Shared.send in AppModule/,
  requestScoped: /^Reports.send in AppModule: .* Move the job to a singleton provider/,
  requestDependent: /^PerRequest.send in AppModule: .* Move the job to a singleton provider/,
  transient: /^Reports.send in AppModule: .* Move the job to a singleton provider/,
  staticMethod: /^Static.send in AppModule: .* Make it an instance method/,
  twoDecorators: /^Reports.send in AppModule: .* Give each decorator its own method/,
  cron: /^Reports.send in AppModule: .*@nestjs\/schedule.* Remove that decorator/,
  interval: /^Reports.send in AppModule: .*@nestjs\/schedule.* Remove that decorator/,
  timeout: /^Reports.send in AppModule: .*@nestjs\/schedule.* Remove that decorator/,
};

export function testStartup(project: Project): void {
  async function linesOf(program: string): Promise<string[]> {
    const run = project.start(['node', `dist/${program}.js`]);
    expect(await run.ends(), run.output).toBe(0);
    return run.stdout.trim().split('\n');
  }

  test('each invalid job stops the application before the elector starts', async () => {
    expect((await linesOf('invalid-jobs')).map((line) => JSON.parse(line))).toEqual(
      Object.entries(REJECTIONS).map(([name, error]) => ({
        name,
        error: expect.stringMatching(error),
        starts: 0,
      })),
    );
  });

  test('a wrapper that copies no metadata works above and below the decorator', async () => {
    expect(new Set(await linesOf('wrappers'))).toEqual(new Set(['wrapped above', 'wrapped below']));
  });

  test('after app.close() during a slow bootstrap hook, the elector never starts', async () => {
    expect(await linesOf('early-close')).toEqual(['closed after 0 starts']);
  });

  test('a subclass that provides only a fake elector starts and stops', async () => {
    expect(await linesOf('stub')).toEqual(['fake', 'closed']);
  });

  test.each(['the class', 'forRoot', 'forRootAsync'])(
    'a subclass with its own imports starts and stops its jobs once (registered with %s)',
    async (registration) => {
      const run = project.start(['node', 'dist/subclass.js', registration], await singleNode(project));
      expect(await run.ends(), run.output).toBe(0);
      expect(run.stdout.trim().split('\n'), run.stderr).toEqual(['job started', 'job finished', 'closed']);
    },
  );
}

export function testShutdown(project: Project, databaseUrl: () => string): void {
  const READY = ['pool ready', 'pool ready', 'pool ready', 'elector starts'];
  const CLOSED = ['pool closed', 'pool closed', 'pool closed'];

  test.each([
    ['SIGTERM with shutdown hooks', 'hooks', CLOSED, null],
    ['SIGTERM without shutdown hooks', 'no-hooks', [], null],
    ["SIGTERM with the application's own handler", 'handler', CLOSED, 0],
    ['app.close()', 'close', CLOSED, 0],
  ])('on %s, jobs can use every pool until they finish', async (_, mode, closed, exitCode) => {
    const env = { ...(await singleNode(project)), DATABASE_URL: databaseUrl() };
    const run = project.start(['node', 'dist/shutdown.js', mode], env);
    await run.says(/jobs are running/);
    if (mode !== 'close') run.signal('SIGTERM');
    expect(await run.ends(), run.output).toBe(exitCode);
    expect(run.stdout.trim().split('\n'), run.stderr).toEqual([
      ...READY,
      'jobs are running',
      'job finished',
      'job finished',
      ...closed,
    ]);
  });

  test.each([
    ['with shutdown hooks', 'hooks', 'SIGTERM'],
    ['without shutdown hooks', 'no-hooks', 'SIGTERM'],
    ["with the application's own handler", 'handler', '0'],
  ])('a cluster worker %s ends after its jobs', async (_, mode, ending) => {
    const env = { ...(await singleNode(project)), DATABASE_URL: databaseUrl() };
    const run = project.start(['node', PRIMARY, 'dist/shutdown.js', mode], env);
    await run.says(/jobs are running/);
    expect(await stopWorker(run, 'SIGTERM'), run.output).toBe(ending);
    expect(run.stdout).toMatch(/job finished\njob finished.*the worker ended/s);
  });
}
