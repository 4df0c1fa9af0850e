import { Logger as NestLogger } from '@nestjs/common';
import { pino } from 'pino';
import type {
  AnyKind,
  LogFields,
  Logger,
  LoggerOption,
  LooseMessageLogger,
  MessageLogger,
  OverloadedLogger,
  RaftNodeOptions,
  Transport,
  WithAnyLogger,
} from 'raftbeat';
import { RaftNode } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { RaftHost, type RaftHostOptions } from 'raftbeat/host';
import { Replica, type ReplicaOptions, type SharedRecord } from 'raftbeat/replicas';
import { describe, expectTypeOf, test } from 'vitest';

type NodeParameter = ConstructorParameters<typeof RaftNode>[0];
type HostParameter = ConstructorParameters<typeof RaftHost>[0];
type ReplicaParameter = ConstructorParameters<typeof Replica>[0];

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
    interface Extended extends HostParameter {
      readonly region?: string;
    }
    const createHost = (options: Partial<Extended>) => new RaftHost({ ...host, ...options });
    const logger: ReplicaParameter['logger'] = {
      info() {},
      warn: (f) => f.node,
      error: (f, m) => write(m, f),
    };
    new Replica({ record, logger });
    new Subclass({ ip: 'a', logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
    createHost({ logger: { info() {}, warn: (f) => f.node, error: (f, m) => write(m, f) } });
  });
});

describe("a constructor's parameter type", () => {
  test('is assignable to the options interface', () => {
    const ofNode = (options: NodeParameter): RaftNodeOptions => options;
    const ofHost = (options: HostParameter): RaftHostOptions => options;
    const ofReplica = (options: ReplicaParameter): ReplicaOptions => options;
    expectTypeOf([ofNode, ofHost, ofReplica]).not.toBeAny();
  });

  test('has a logger that can be called', () => {
    const log = ({ logger }: NodeParameter | HostParameter | ReplicaParameter, fields: LogFields) => {
      if (logger && 'info' in logger) logger.info(fields, 'text');
      logger?.warn(fields, 'text');
      logger?.error(fields, 'text');
    };
    expectTypeOf(log).returns.toBeVoid();
  });

  test('has a logger that narrows to either kind', () => {
    const logger = {} as NonNullable<NodeParameter['logger']>;
    if ('info' in logger) expectTypeOf(logger).toExtend<Logger>();
    else expectTypeOf(logger).toExtend<MessageLogger>();
  });

  test('lets a subclass that takes the options interface replace its base class', () => {
    class Subclass extends RaftNode {
      constructor(options: RaftNodeOptions) {
        super({ preset: 'lan', ...options });
      }
    }
    expectTypeOf(Subclass).toExtend<typeof RaftNode>();
  });

  test('is interchangeable with WithAnyLogger', () => {
    expectTypeOf<WithAnyLogger<RaftNodeOptions>>().toExtend<NodeParameter>();
    expectTypeOf<NodeParameter>().toExtend<WithAnyLogger<RaftNodeOptions>>();
  });
});

test('every type that an inferred options type mentions can be named in a declaration file', () => {
  expectTypeOf<NodeParameter['logger']>().toEqualTypeOf<LoggerOption<AnyKind> | undefined>();
  expectTypeOf<LoggerOption<AnyKind>>().toEqualTypeOf<OverloadedLogger | LooseMessageLogger>();
});

describe('the logger option', () => {
  test("accepts pino, console and Nest's Logger, also through derived types", () => {
    for (const logger of [pino(), console, new NestLogger(), {} as Logger | MessageLogger, undefined]) {
      new RaftNode({ ip: 'a', logger } satisfies NodeParameter);
      new RaftHost({ ...host, logger } satisfies HostParameter);
      new Replica({ record, logger } satisfies ReplicaParameter);
      fromEnv({ logger } satisfies Parameters<typeof fromEnv>[0]);
    }
  });

  test('accepts an inline logger that takes the message first', () => {
    new RaftNode({
      ip: 'a',
      logger: { log: (m) => write(m), warn: (m: string) => write(m), error: (m: string) => write(m) },
    });
  });

  test('is a Logger in the options interfaces', () => {
    expectTypeOf<RaftNodeOptions['logger']>().toEqualTypeOf<Logger | undefined>();
    expectTypeOf<RaftHostOptions['logger']>().toEqualTypeOf<Logger | undefined>();
    expectTypeOf<ReplicaOptions['logger']>().toEqualTypeOf<Logger | undefined>();
  });

  test('rejects a logger that lacks a method', () => {
    expectTypeOf<{ ip: string; logger: Omit<Logger, 'info'> }>().not.toExtend<NodeParameter>();
    expectTypeOf<{ ip: string; logger: Omit<MessageLogger, 'error'> }>().not.toExtend<NodeParameter>();
  });
});
