// Starts one application for each invalid job, and prints the outcome.
import {
  applyDecorators,
  Inject,
  Injectable,
  Module,
  type ModuleMetadata,
  mixin,
  Scope,
  type Type,
} from '@nestjs/common';
import { NestFactory, REQUEST } from '@nestjs/core';
import { Cron, Interval, Timeout } from '@nestjs/schedule';
import { LeaderCron, WhileLeader } from 'raftbeat/nestjs';
import { inMemory } from './in-memory.js';

const daily = (options: object = {}) => LeaderCron('@daily', options);

function reports(decorators: unknown[], scope = Scope.DEFAULT): Type {
  @Injectable({ scope })
  class Reports {
    @applyDecorators(...(decorators as MethodDecorator[])) send(): void {}
  }
  return Reports;
}

const decorated = (...decorators: unknown[]): ModuleMetadata => ({ providers: [reports(decorators)] });

class Shared {
  @daily() send(): void {}
}

@Module({ providers: [Shared] })
class OtherModule {}

class PerRequest extends Shared {
  @Inject(REQUEST) request: unknown;
}

class Static extends Shared {
  @daily() static send(): void {}
}

const CASES: Record<string, ModuleMetadata> = {
  date: decorated(LeaderCron(new Date() as never)),
  utcOffset: decorated(daily({ utcOffset: 60 })),
  waitForCompletion: decorated(daily({ waitForCompletion: false })),
  initialDelay: decorated(daily({ initialDelay: 1 })),
  threshold: decorated(daily({ threshold: 1 })),
  unrefTimeout: decorated(daily({ unrefTimeout: true })),
  unknownOption: decorated(daily({ timezone: 'UTC' })),
  minified: { providers: [class ab extends Shared {}] },
  mixin: { providers: [mixin(reports([daily()]))] },
  duplicateName: { providers: [reports([daily({ name: 'x' })]), reports([daily({ name: 'x' })])] },
  twoModules: { providers: [Shared], imports: [OtherModule] },
  requestScoped: { providers: [reports([daily()], Scope.REQUEST)] },
  requestDependent: { providers: [PerRequest] },
  transient: { providers: [reports([daily()], Scope.TRANSIENT)] },
  staticMethod: { providers: [Static] },
  twoDecorators: decorated(daily(), WhileLeader()),
  cron: decorated(daily(), Cron('@daily')),
  interval: decorated(Interval(1_000), WhileLeader()),
  timeout: decorated(daily(), Timeout(1_000)),
};

async function main(): Promise<void> {
  for (const [name, metadata] of Object.entries(CASES)) {
    const { root, node } = inMemory(metadata);
    const error = await NestFactory.createApplicationContext(root, { logger: false }).then(
      (app) => app.close(),
      ({ message }: Error) => message,
    );
    console.log(JSON.stringify({ name, error, starts: node.starts }));
  }
}
void main();
