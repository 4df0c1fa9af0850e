import { Controller, Injectable, type ModuleMetadata, mixin, Scope, SetMetadata } from '@nestjs/common';
import { LeaderCron, WhileLeader } from 'raftbeat/nestjs';
import { expect, test, vi } from 'vitest';
import { Application, decorate, EVERY_TEN_SECONDS, moduleOf, reports } from './application.ts';

const cron = (name?: string) => LeaderCron(EVERY_TEN_SECONDS, { name });
const renamed = (name: string, decorator: unknown) =>
  Object.defineProperty(reports([decorator]), 'name', { value: name });

async function namesIn(metadata: ModuleMetadata): Promise<string[]> {
  const app = new Application();
  await app.boot(metadata);
  return app.names;
}

function scoped(scope: Scope) {
  const type = reports([cron()]);
  Injectable({ scope })(type);
  return type;
}

function providedTwice(decorator: unknown): ModuleMetadata {
  const providers = [reports([decorator])];
  return { providers, imports: [moduleOf('OtherModule', { providers })] };
}

test('each subclass has its own schedule, unless it overrides the method without the decorator', async () => {
  const Base = reports([cron()]);
  class Heir extends Base {}
  class Silent extends Base {
    override send() {}
  }
  class Redefined extends Base {
    override send() {}
  }
  const providers = [Heir, Silent, decorate(Redefined, 'send', cron('redefined')), Base];
  expect(await namesIn({ providers })).toEqual(['Heir.send', 'redefined', 'Reports.send']);
});

test('controllers, values and factories are searched, and an alias counts once', async () => {
  const [Api, Value, Made, Plain] = [
    reports([cron('api')]),
    reports([cron('value')]),
    reports([cron('made')]),
    reports([cron()]),
  ];
  Controller()(Api);
  const providers = [
    { provide: 'value', useValue: new Value() },
    { provide: 'made', useFactory: () => new Made() },
    { provide: 'alias', useExisting: Plain },
    { provide: 'same', inject: [Plain], useFactory: (same: unknown) => same },
    ...[null, 1, Object.create(null)].map((useValue, at) => ({ provide: `other ${at}`, useValue })),
    Plain,
  ];
  expect((await namesIn({ controllers: [Api], providers })).sort()).toEqual([
    'Reports.send',
    'api',
    'made',
    'value',
  ]);
});

test.each(['above', 'below'])(
  'a wrapper that copies no metadata works %s the decorator',
  async (position) => {
    const calls: string[] = [];
    const wrapper = (_target: object, _key: string, { value }: PropertyDescriptor) => ({
      value: () => calls.push('wrapper') && value(),
    });
    const type = reports(position === 'above' ? [wrapper, cron()] : [cron(), wrapper], () =>
      calls.push('job'),
    );
    const app = new Application();
    await app.boot({ providers: [type] });
    await app.advance(15_000);
    expect(calls).toEqual(['wrapper', 'job']);
  },
);

test('the method is looked up at each call, and is called on its instance', async () => {
  const type = reports([cron()]);
  const app = new Application();
  const instance = (await app.boot({ providers: [type] })).get(type);
  const spy = vi.spyOn(instance, 'send');
  await app.advance(15_000);
  expect(spy.mock.contexts).toEqual([instance]);
});

test('minified and generated classes work with explicit names, and pollers need none', async () => {
  const pollers = [renamed('b', WhileLeader()), renamed('b', WhileLeader())];
  const providers = [
    renamed('a', cron('short')),
    mixin(reports([cron('mixed')])),
    renamed('Job', cron()),
    ...pollers,
  ];
  expect(await namesIn({ providers })).toEqual(['short', 'mixed', 'Job.send']);
});

test('a class can have several jobs', async () => {
  class Jobs {
    first() {}
    second() {}
    third() {}
    fourth() {}
  }
  for (const key of ['first', 'second']) decorate(Jobs, key, cron());
  for (const key of ['third', 'fourth']) decorate(Jobs, key, WhileLeader());
  expect(await namesIn({ providers: [Jobs] })).toEqual(['Jobs.first', 'Jobs.second']);
});

test.each<[string, () => ModuleMetadata, RegExp]>([
  [
    'a minified class',
    () => ({ providers: [renamed('ab', cron())] }),
    /^ab.send in AppModule: .*Set the name/,
  ],
  ['a mixin', () => ({ providers: [mixin(reports([cron()]))] }), /Set the name option/],
  [
    'a duplicate name',
    () => ({ providers: [renamed('First', cron('x')), renamed('Second', cron('x'))] }),
    /^Second.send in AppModule: the name "x" is already used by First.send in AppModule. Set different names/,
  ],
  [
    'a schedule in two modules',
    () => providedTwice(cron()),
    /^Reports.send in OtherModule: .* by Reports.send in AppModule/,
  ],
  [
    'a poller in two modules',
    () => providedTwice(WhileLeader()),
    /^Reports.send in OtherModule: it would run alongside Reports.send in AppModule. Provide the class in only one/,
  ],
  [
    'a request-scoped provider',
    () => ({ providers: [scoped(Scope.REQUEST)] }),
    /^Reports.send in AppModule: .*singleton/,
  ],
  [
    'a transient provider',
    () => ({ providers: [scoped(Scope.TRANSIENT)] }),
    /^Reports.send in AppModule: .*singleton/,
  ],
  [
    'a provider that depends on a request-scoped one',
    () => {
      const [type, dependency] = [reports([cron()]), class Session {}];
      Injectable({ scope: Scope.REQUEST })(dependency);
      Reflect.defineMetadata('design:paramtypes', [dependency], type);
      return { providers: [type, dependency] };
    },
    /^Reports.send in AppModule: .*singleton/,
  ],
  [
    'an inherited static method',
    () => {
      const base = reports([]);
      cron()(base, 'purge', {});
      return { providers: [class Heir extends base {}] };
    },
    /^Heir.purge in AppModule: a static method/,
  ],
  [
    'a field',
    () => ({ providers: [decorate(reports([]), 'field', cron())] }),
    /Reports.field .*not a function/,
  ],
  [
    'two raftbeat decorators',
    () => ({ providers: [reports([cron(), WhileLeader()])] }),
    /more than one raftbeat/,
  ],
  [
    'a decorator of @nestjs/schedule',
    () => ({ providers: [reports([cron(), SetMetadata('SCHEDULER_TYPE', 1)])] }),
    /^Reports.send in AppModule: .*@nestjs\/schedule/,
  ],
])('%s fails the bootstrap before the elector starts', async (_, metadata, problem) => {
  const app = new Application();
  await expect(app.boot(metadata())).rejects.toThrow(problem);
  expect(app.started).not.toHaveBeenCalled();
});

test('a method stays a job if it is copied to another class, or wrapped with its metadata', async () => {
  const Base = reports([cron()]);
  const { send } = Base.prototype;
  const wrapper = () => {};
  for (const key of Reflect.getMetadataKeys(send))
    Reflect.defineMetadata(key, Reflect.getMetadata(key, send), wrapper);
  class Mixed {}
  class Traced extends Base {}
  Object.assign(Mixed.prototype, { send });
  Object.assign(Traced.prototype, { send: wrapper, original: send });
  expect(await namesIn({ providers: [Mixed, Traced] })).toEqual(['Mixed.send', 'Traced.send']);
});
