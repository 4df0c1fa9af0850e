import { expect, onTestFinished, test, vi } from 'vitest';
import { resolveRuntimeOptions } from '../../../src/runtime/options/options.ts';
import {
  isMisspelling,
  memberWarnings,
  warnOfUnknownFields,
} from '../../../src/runtime/options/unknown-options.ts';

test.each([
  [{}, 1_500],
  [{ leaderTimeoutMs: 10_000 }, 3_000],
  [{ staggerMs: 7 }, 7],
])("with the 'service' preset and %j, candidates start %i ms apart", (given, staggerMs) => {
  expect(resolveRuntimeOptions({ ip: 'a', preset: 'service', ...given }).timing.staggerMs).toBe(staggerMs);
});

test.each([
  ['ip: expected', { ip: '' }],
  ['members: expected an array', { members: 'a' }],
  ['members: expected a list that includes this node', { members: [] }],
  ['clock: expected a Clock, got null', { clock: null }],
])('an invalid option is rejected with "%s"', (message, given) => {
  expect(() => resolveRuntimeOptions({ ip: 'a', ...(given as object) })).toThrow(message);
});

test("a member list that spells this node's id differently gets the spelling of `ip`", () => {
  expect(resolveRuntimeOptions({ ip: 'Web', members: ['web'] }).members).toEqual(['Web']);
});

test('one warning names every unknown field of the members, and no known one', () => {
  const members = [{ ip: 'a', observer: true, weight: 1 }, 'b', { ip: 'c', priority: 2, zone: 'eu' }];
  expect(memberWarnings(members)).toEqual([
    { code: 'UNKNOWN_OPTION', message: expect.stringContaining('unknown fields "weight", "zone";') },
  ]);
});

test('the process warning about an unknown field has a type and a code', () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockReturnValue();
  onTestFinished(() => emitWarning.mockRestore());
  warnOfUnknownFields('server', { colour: 1, ip: 1, zone: undefined }, ['ip']);
  expect(emitWarning.mock.calls).toEqual([
    ['server: ignoring unknown field "colour"', { type: 'RaftWarning', code: 'UNKNOWN_OPTION' }],
  ]);
});

test('in a browser, an unknown field is reported on the console', () => {
  const warn = vi.spyOn(console, 'warn').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  vi.stubGlobal('process', undefined);
  try {
    warnOfUnknownFields('browser', { colour: 1, ip: 1, zone: undefined }, ['ip']);
  } finally {
    vi.unstubAllGlobals();
  }
  expect(warn.mock.calls).toEqual([['raftbeat: browser: ignoring unknown field "colour"']]);
});

test.each([
  ['ifTimstmp', 'ifTimestamp', true],
  ['secert', 'secret', true],
  ['secxrt', 'secret', false],
  ['secext', 'secret', false],
])('%s is a misspelling of %s: %s', (name, intended, expected) => {
  expect(isMisspelling(name, intended)).toBe(expected);
});
