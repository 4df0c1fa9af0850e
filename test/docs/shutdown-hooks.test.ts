// Runs the hooks of frameworks.md. A framework can also call its shutdown hook after a failed start or in
// its own commands, where a TypeError would hide the real error.
import { expect, test, vi } from 'vitest';
import { readDocument } from './documents.js';

type Hook = (done?: () => void) => Promise<void> | undefined;

/** Returns the function in the framework's row of the table, with `raft` in its scope. */
function hookOf(framework: string, raft?: { stop(): Promise<void> }): Hook {
  const row = new RegExp(`^\\| ${framework} \\| \`(?:\\w+: |let raft.*; app\\.terminating)(.+?)\``, 'm');
  const [, code] = row.exec(readDocument('src/docs/frameworks.md').text)!;
  return new Function('raft', `return ${code}`)(raft);
}

test('the Sails hook calls back if raftbeat was never created', async () => {
  const done = vi.fn();
  await hookOf('Sails')(done);
  expect(done).toHaveBeenCalledExactlyOnceWith();
});

test('the Sails hook calls back only after stop() has resolved', async () => {
  const order: string[] = [];
  const stop = async () => {
    await new Promise(setImmediate);
    order.push('stopped');
  };
  await hookOf('Sails', { stop })(() => order.push('done'));
  expect(order).toEqual(['stopped', 'done']);
});

test('the Strapi hook does nothing if raftbeat was never created', () => {
  expect(hookOf('Strapi')()).toBeUndefined();
});

test('the Strapi hook returns the promise of stop()', () => {
  const stopped = Promise.resolve();
  expect(hookOf('Strapi', { stop: () => stopped })()).toBe(stopped);
});

test('the AdonisJS hook returns the promise of stop(), or nothing if raftbeat was never created', () => {
  const stopped = Promise.resolve();
  expect(hookOf('AdonisJS', { stop: () => stopped })()).toBe(stopped);
  expect(hookOf('AdonisJS')()).toBeUndefined();
});

test.each([
  ['listen', [[1]]],
  ['bind', [[1]]],
  ['connect', []],
])("the Nuxt plugin's error hook exits only if the port is taken (syscall %s)", (syscall, exits) => {
  const [, body] = /hook\('error', \(error\) => \{(.+?)\}\);/s.exec(
    readDocument('src/docs/frameworks.md').text,
  )!;
  const exit = vi.fn();
  new Function('error', 'process', body!)(Object.assign(new Error(), { syscall }), { exit });
  expect(exit.mock.calls).toEqual(exits);
});
