import { resolve } from 'node:path';
import { MemoryGroupStore, MemoryNetwork, MemoryStore, RaftNode } from 'raftbeat';
import { FileStore } from 'raftbeat/file';
import { RaftHost } from 'raftbeat/host';
import { NacosDatumFiles } from 'raftbeat/nacos';
import { inMemory, Replica } from 'raftbeat/replicas';
import { simulate } from 'raftbeat/testing';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import type { RuntimeOptions } from '../../../src/runtime/options/options.ts';
import { cleanups } from '../../support/cleanups.ts';

afterEach(() => void vi.unstubAllEnvs());

const refusal = (message: RegExp) =>
  expect.objectContaining({ code: 'BAD_OPTION', message: expect.stringMatching(message) });

type Options = Pick<RuntimeOptions, 'members' | 'transport'>;

describe.each([
  {
    memory: 'MemoryStore',
    bare: (options: Options) => new RaftNode({ ip: 'a', ...options }),
    stored: (options: Options) => new RaftNode({ ip: 'a', store: new MemoryStore(), ...options }),
  },
  {
    memory: 'MemoryGroupStore',
    bare: (options: Options) => new RaftHost({ ip: 'a', ...options }),
    stored: (options: Options) => new RaftHost({ ip: 'a', store: new MemoryGroupStore(), ...options }),
  },
])('an elector whose memory store is $memory', ({ memory, bare, stored }) => {
  const transport = () => new MemoryNetwork().transport();

  describe.each([undefined, 'production', 'staging'])('with NODE_ENV=%s', (name) => {
    beforeEach(() => void vi.stubEnv('NODE_ENV', name));

    test('refuses a transport without members', () => {
      expect(() => stored({ transport: transport() })).toThrow(
        refusal(/^members is required with a transport.*\['a'\].*NODE_ENV=development in the command[^.]*$/),
      );
    });

    test('refuses a missing store', () => {
      for (const options of [{}, { members: ['a', 'b'], transport: transport() }])
        expect(() => bare(options)).toThrow(
          refusal(
            new RegExp(`^store is required.*new ${memory}\\(\\).*NODE_ENV=development in the command[^.]*$`),
          ),
        );
    });

    test('names both in one error', () => {
      expect(() => bare({ transport: transport() })).toThrow(
        refusal(/members is required.*store is required/),
      );
    });

    test('accepts an explicit memory store, alone or with a list of one', () => {
      expect([stored({}).ip, stored({ members: ['a'], transport: transport() }).ip]).toEqual(['a', 'a']);
    });
  });

  test.each(['development', 'test'])('starts without either, and warns, with NODE_ENV=%s', async (name) => {
    vi.stubEnv('NODE_ENV', name);
    const elector = bare({ transport: transport() });
    cleanups.push(() => elector.stop());
    const codes: string[] = [];
    (elector as RaftNode).on('warning', ({ code }) => codes.push(code));
    await elector.start();
    expect(codes).toEqual(['NO_MEMBERS']);
  });
});

describe('outside development', () => {
  beforeEach(() => void vi.stubEnv('NODE_ENV', undefined));

  test('a replica needs no store', () => {
    expect(new Replica({ record: inMemory(), label: 'a' }).label).toBe('a');
  });

  test.each([{}, { groups: 2 }])('the simulator runs with the options %j', async (options) => {
    expect(await simulate({ seed: 1, hours: 0.001, ...options })).toMatchObject({ violations: [] });
  });
});

describe.each(['test', 'production'])('with NODE_ENV=%s, the Nacos rules', (name) => {
  beforeEach(() => void vi.stubEnv('NODE_ENV', name));

  test.each([{ rules: 'nacos' }, { preset: 'nacos' }] as const)(
    'require nacosDatums beside a durable store (%j)',
    (rules) => {
      const options = { ip: 'a', store: new FileStore(resolve('raft')), ...rules };
      expect(() => new RaftNode(options)).toThrow(refusal(/^nacosDatums is required.*NacosDatumFiles/));
      expect(new RaftNode({ ...options, nacosDatums: new NacosDatumFiles(resolve('datums')) }).ip).toBe('a');
      expect(new RaftNode({ ...options, store: new MemoryStore() }).ip).toBe('a');
    },
  );
});
