import { MemoryNetwork, type RaftError, RaftNode, type RaftNodeOptions, type Transport } from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { REGISTRY_LIMITS, type RegistryLimits } from '../../../src/core/registry/limits.js';
import { resolveOptions } from '../../../src/node/options.js';
import { MAX_KEY_LENGTH, MAX_VALUE_LENGTH } from '../../../src/wire/data.js';

const IP = 'a:1';

/** Returns the constructor's error for invalid options. */
function optionError(options: unknown): RaftError {
  try {
    new RaftNode(options as RaftNodeOptions);
  } catch (error) {
    expect(error).toMatchObject({ code: 'BAD_OPTION' });
    return error as RaftError;
  }
  throw new Error('these options were taken');
}

describe('the registry option', () => {
  const BOUNDS = Object.keys(REGISTRY_LIMITS) as (keyof RegistryLimits)[];

  test('is disabled by default', () => {
    for (const registry of [undefined, false])
      expect(resolveOptions({ ip: IP, registry: registry as false }).registry).toBeUndefined();
    expect(resolveOptions({ ip: IP, registry: true }).registry).toEqual(REGISTRY_LIMITS);
  });

  test.each(BOUNDS)('accepts %s and keeps the defaults for other limits', (name) => {
    expect(resolveOptions({ ip: IP, registry: { [name]: 1 } }).registry).toEqual({
      ...REGISTRY_LIMITS,
      [name]: 1,
    });
    for (const wrong of [0, -1, 1.5, '1', null, 2 ** 53])
      expect(optionError({ ip: IP, registry: { [name]: wrong } }).message).toMatch(
        new RegExp(`^registry\\.${name}: expected`),
      );
  });

  test('rejects key and value limits above those of the wire format', () => {
    for (const [name, most] of [
      ['maxKeyLength', MAX_KEY_LENGTH],
      ['maxValueLength', MAX_VALUE_LENGTH],
    ] as const) {
      expect(resolveOptions({ ip: IP, registry: { [name]: most } }).registry).toMatchObject({ [name]: most });
      expect(optionError({ ip: IP, registry: { [name]: most + 1 } }).message).toMatch(
        new RegExp(`^registry\\.${name}`),
      );
    }
  });

  test("caps messages at the transport's limit, allowing three bytes per character", () => {
    const transport: Transport = {
      start: async () => {},
      request: async () => ({}),
      stop: async () => {},
      maxRequestBytes: 6_074,
    };
    const { registry } = resolveOptions({ ip: IP, registry: true, transport });
    expect(registry).toEqual({ ...REGISTRY_LIMITS, maxMessageSize: 1_000 });
  });

  test('rejects unknown limits', () => {
    expect(optionError({ ip: IP, registry: { maxKeys: 1 } }).message).toMatch(/^registry\.maxKeys/);
  });

  test.each([null, 1, 'true', () => {}])('must be a boolean or an object of limits, not %s', (registry) => {
    expect(optionError({ ip: IP, registry }).message).toMatch(/^registry: expected/);
  });

  test('is rejected with the Nacos rules or a store without fold()', () => {
    expect(optionError({ ip: IP, registry: true, rules: 'nacos' }).message).toMatch(/^registry: expected/);
    const store = { open: () => {}, save: () => {}, close: () => {} };
    expect(optionError({ ip: IP, registry: true, store }).message).toMatch(/^store: expected/);
  });

  test('lets a node without a member list join as an observer', () => {
    const transport = new MemoryNetwork().transport();
    const { members } = resolveOptions({ ip: IP, members: [], registry: true, transport });
    expect(members).toEqual([{ ip: IP, observer: true }]);
    expect(optionError({ ip: IP, members: [], transport }).message).toMatch(/^members: expected/);
  });
});

test.each([null, 0, 'true', {}])(
  'releaseOnDisconnect must be true or false, not %s',
  (releaseOnDisconnect) => {
    expect(optionError({ ip: IP, releaseOnDisconnect }).message).toMatch(/^releaseOnDisconnect: expected/);
  },
);

test('rejects releaseOnDisconnect with the Nacos rules', () => {
  const options = { ip: IP, rules: 'nacos', releaseOnDisconnect: true };
  expect(optionError(options).message).toMatch(/^releaseOnDisconnect: expected/);
  expect(resolveOptions({ ip: IP, rules: 'nacos', releaseOnDisconnect: false }).rules).toBe('nacos');
});

test.each([null, 0, 'true', {}])('sendBeatOnly must be true or false, not %s', (sendBeatOnly) => {
  expect(optionError({ ip: IP, sendBeatOnly }).message).toMatch(/^sendBeatOnly: expected/);
});

describe('the nacosDatums option', () => {
  const METHODS = ['open', 'write', 'remove', 'close'];
  const storeWithout = (missing?: string) =>
    Object.fromEntries(METHODS.filter((name) => name !== missing).map((name) => [name, () => {}]));

  test('must implement every method of NacosDatumStore', () => {
    const nacosDatums = storeWithout() as never;
    expect(resolveOptions({ ip: IP, rules: 'nacos', nacosDatums }).nacosDatums).toBe(nacosDatums);
    expect(resolveOptions({ ip: IP, rules: 'nacos' }).nacosDatums).toBeNull();
    for (const name of METHODS)
      expect(optionError({ ip: IP, rules: 'nacos', nacosDatums: storeWithout(name) }).message).toMatch(
        /^nacosDatums: expected/,
      );
  });

  test('requires the Nacos rules', () => {
    expect(optionError({ ip: IP, nacosDatums: storeWithout() }).message).toMatch(/^nacosDatums: expected/);
  });
});

test.each([
  ['lan', 500],
  [undefined, 500],
] as const)('the %s preset has an election timeout of %i ms', (preset, leaderTimeoutMs) => {
  expect(resolveOptions({ ip: IP, ...(preset === undefined ? {} : { preset }) }).timing).toMatchObject({
    leaderTimeoutMs,
  });
});
