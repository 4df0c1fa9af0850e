import { inspect } from 'node:util';
import { MemoryStore, RaftError } from 'raftbeat';
import { fromEnv, secretsFromEnv } from 'raftbeat/env';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { maskError, mergedVariableWarnings } from '../../../src/env/merged-variables.js';
import { dataDirectoryWarnings } from '../../../src/env/mistakes.js';
import { advance, fakeBusTime } from '../../support/transports/bus.js';

const SECRET = '0f1c9a7be2d84c0fa65b3e19d7c2a840';
const VALID = {
  RAFTBEAT_MEMBERS: '127.0.0.1:7001,127.0.0.1:7002',
  RAFTBEAT_ADDRESS: '127.0.0.1:7001',
  RAFTBEAT_BIND: '127.0.0.1:7001',
  RAFTBEAT_TIMEOUT_MS: '5000',
};

afterEach(() => void vi.unstubAllEnvs());

/** Returns the error of `read` as a log would show it, with its stack and cause. */
function errorWith(env: Record<string, string>, read: () => unknown = fromEnv): string {
  for (const [name, value] of Object.entries(env)) vi.stubEnv(name, value);
  try {
    read();
    return 'no error';
  } catch (error) {
    return inspect(error);
  }
}

function expectMasked(text: string, subject: string): void {
  expect(text).toMatch(new RegExp(`${subject}.*run together`));
  expect(text).not.toContain(SECRET.slice(0, 8));
}

describe.each([
  `RAFTBEAT_SECRET=${SECRET}`,
  ` RAFTBEAT_SECRET = "${SECRET}"`,
  `\rRAFTBEAT_SECRET=${SECRET}\rPORT=3000`,
  `\nRAFTBEAT_SECRETS=[\n"${SECRET}", "${SECRET}"]`,
])('if a value ends with %j, the secret is hidden in', (tail) => {
  test.each(Object.entries(VALID))('the error about %s', (name, value) => {
    expectMasked(errorWith({ ...VALID, [name]: value + tail }), name);
  });

  test('the error about NODE_APP_INSTANCE', () => {
    expectMasked(
      errorWith({ ...VALID, RAFTBEAT_ADDRESS: '', NODE_APP_INSTANCE: `0${tail}` }),
      'NODE_APP_INSTANCE',
    );
  });

  test('the error about the secret file', () => {
    expectMasked(
      errorWith({ RAFTBEAT_SECRET_FILE: `missing${tail}` }, secretsFromEnv),
      'RAFTBEAT_SECRET_FILE',
    );
  });

  test('the warning about the data directory', () => {
    expect(dataDirectoryWarnings(`$HOME${tail}`)[0]?.message).toMatch(/SECRETS? ?=\.\.\."\. To correct/);
  });

  test('the warnings and the error of start()', async () => {
    fakeBusTime();
    vi.stubEnv('RAFTBEAT_DATA_DIR', `data${tail}`);
    const store = new MemoryStore();
    vi.spyOn(store, 'open')
      .mockRejectedValueOnce(new RaftError('STORE_IN_USE', `data${tail} is locked`))
      .mockRejectedValueOnce(new RaftError('STORE_FAILED', `cannot open data${tail}`, { cause: tail }));
    const warnings: string[] = [];
    const node = fromEnv({ store, stopOnSignals: false }).on('warning', ({ code, message }) =>
      warnings.push(`${code}: ${message}`),
    );
    const [error] = await Promise.all([node.start().catch((thrown) => thrown), advance(1_000)]);
    expect(error.code).toBe('STORE_FAILED');
    expectMasked(inspect(error), 'cannot open data');
    expectMasked(warnings.join(), 'SUSPICIOUS_VALUE: RAFTBEAT_DATA_DIR');
    expect(warnings.at(-1)).toContain('START_DELAYED');
  });
});

test('a variable behind a byte order mark is reported once, by its intended name', () => {
  expect(mergedVariableWarnings({ '\uFEFFRAFTBEAT_MEMBERS': `a\rRAFTBEAT_SECRET=${SECRET}` })).toMatchObject([
    { message: expect.stringMatching(/^RAFTBEAT_MEMBERS contains/) },
  ]);
});

test.each([
  { npm_lifecycle_script: `RAFTBEAT_SECRET=${SECRET} node main.js` },
  { RAFTBEAT_SECRET_FILE: '/run/secrets/RAFTBEAT_SECRET', RAFTBEAT_BIND: undefined },
  { RAFTBEAT_DATA_DIR: `RAFTBEAT_SECRET=${SECRET}` },
  { [`RAFTBEAT_SECRET: ${SECRET}`]: 'a RAFTBEAT_SECRET=b' },
])('%j is not reported as merged', (env) => {
  expect(mergedVariableWarnings(env)).toEqual([]);
});

test.each([null, new RaftError('BAD_OPTION', 'RAFTBEAT_SECRET is required')])(
  'the error %s is kept',
  (error) => {
    expect(maskError(error)).toBe(error);
  },
);
