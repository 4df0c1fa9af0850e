import { Logger, Module, type ModuleMetadata, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { RaftbeatModule, type RaftbeatOptions } from 'raftbeat/nestjs';
import { vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { A } from '../../support/constants.ts';
import { ScheduleCluster } from '../../support/schedules/schedule-cluster.ts';

export const EVERY_TEN_SECONDS = '*/10 * * * * *';

/** Applies decorators to a method as TypeScript would, so the last one is applied first. */
export function decorate<Class extends Type>(type: Class, key: string, ...decorators: unknown[]): Class {
  const descriptor = Object.getOwnPropertyDescriptor(type.prototype, key);
  const decorated = Reflect.decorate(decorators as MethodDecorator[], type.prototype, key, descriptor);
  if (decorated) Object.defineProperty(type.prototype, key, decorated);
  return type;
}

/** Returns a new class `Reports`, whose method `send` has the decorators and calls `job`. */
export function reports(decorators: unknown[], job: (context: never) => unknown = () => {}) {
  class Reports {
    send(context: never) {
      return job(context);
    }
  }
  return decorate(Reports, 'send', ...decorators);
}

export function moduleOf(name: string, metadata: ModuleMetadata): Type {
  const type = Object.defineProperty(class {}, 'name', { value: name });
  Module(metadata)(type);
  return type;
}

export function setEnv(name: string, value: string): void {
  vi.stubEnv(name, value);
  cleanups.push(() => vi.unstubAllEnvs());
}

/** A NestJS application whose elector is a single node on virtual time. */
export class Application extends ScheduleCluster {
  readonly logs: string[] = [];
  readonly raft = this.node(A);
  readonly started = vi.spyOn(this.raft, 'start');

  boot({ imports = [], ...metadata }: ModuleMetadata, options: RaftbeatOptions = {}) {
    const raftbeat = RaftbeatModule.forRoot({ elector: () => this.raft, ...options });
    return this.bootModule(moduleOf('AppModule', { ...metadata, imports: [raftbeat, ...imports] }));
  }

  bootModule(root: Type) {
    const log = (message: unknown) => void this.logs.push(String(message));
    cleanups.push(() => Logger.overrideLogger(['log', 'warn', 'error']));
    const logger = { log: () => {}, warn: log, error: log };
    return NestFactory.createApplicationContext(root, { logger, abortOnError: false });
  }

  get names(): string[] {
    return (this.raft.metrics().schedules ?? []).map(({ name }) => name);
  }
}
