import { Logger as NestLogger } from '@nestjs/common';
import { pino } from 'pino';
import type { LogFields, Logger, MessageLogger, RaftNodeOptions, Transport } from 'raftbeat';
import { RaftNode } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { RaftHost, type RaftHostOptions } from 'raftbeat/host';
import { Replica, type ReplicaOptions, type SharedRecord } from 'raftbeat/replicas';
import { describe, expectTypeOf, test } from 'vitest';

declare const record: SharedRecord;
declare const transport: Transport;
declare const write: (message: string, fields?: LogFields) => void;
const host = { ip: 'a', members: ['a'], transport };

describe('the parameters of an inline logger', () => {
  test('are inferred by every constructor and by fromEnv()', () => {
    new RaftNode({
      ip: 'a',
      logger: {
        info: (fields, message) => write(message, fields),
        warn: (fields) => expectTypeOf(fields).toEqualTypeOf<LogFields>(),
        error: (...args) => expectTypeOf(args).toEqualTypeOf<[LogFields, string]>(),
      },
    });
    new RaftHost({ ...host, logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
    new Replica({ record, logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
    fromEnv({ logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
  });

  test('are inferred through subclasses and derived types', () => {
    class Subclass extends RaftNode {}
    interface Extended extends RaftHostOptions {
      readonly region?: string;
    }
    const createHost = (options: Partial<Extended>) => new RaftHost({ ...host, ...options });
    const logger: ReplicaOptions['logger'] = {
      info() {},
      warn: (f) => f.node,
      error: (f, m) => write(m, f),
    };
    new Replica({ record, logger });
    new Subclass({ ip: 'a', logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
    createHost({ logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
  });
});

describe('the logger option', () => {
  test("accepts pino, console and Nest's Logger, also through derived types", () => {
    for (const logger of [pino(), console, new NestLogger(), {} as Logger | MessageLogger, undefined]) {
      new RaftNode({ ip: 'a', logger } satisfies RaftNodeOptions);
      new RaftHost({ ...host, logger } satisfies RaftHostOptions);
      new Replica({ record, logger } satisfies ReplicaOptions);
      fromEnv({ logger } satisfies Parameters<typeof fromEnv>[0]);
    }
  });

  test('accepts an inline logger that takes the message first', () => {
    new RaftNode({
      ip: 'a',
      logger: { log: (m) => write(m), warn: (m: string) => write(m), error: (m: string) => write(m) },
    });
  });

  test('rejects a logger that lacks a method', () => {
    expectTypeOf<{ ip: string; logger: Omit<Logger, 'info'> }>().not.toExtend<RaftNodeOptions>();
    expectTypeOf<{ ip: string; logger: Omit<MessageLogger, 'error'> }>().not.toExtend<RaftNodeOptions>();
  });
});
