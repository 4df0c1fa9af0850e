import { RaftPeerSet } from 'raftbeat';
import { expect, test } from 'vitest';
import { reportStrangers } from '../../../../src/runtime/health/unknown-peer.js';

/** The strangers of `a`, which lists `a` and `b`; and what it says of them. */
function strangers() {
  const warnings: string[] = [];
  const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b'] });
  const refused = reportStrangers(peers, (message) => warnings.push(message));
  const come = (ip: string, times: number, fields: object = {}): void => {
    for (let time = 0; time < times; time++) refused({ type: 'vote', peer: { ip }, ...fields });
  };
  return { warnings, come };
}

test.each([
  ['does not say which members it lists', {}],
  ['does not say which members it lists', { members: 'c' }],
  ['lists c, b', { members: ['c', 'b', 'two words', 'two\nlines', 'end '] }],
])('A stranger is reported once, at its third message, with both lists: it %s', (what, fields) => {
  const { warnings, come } = strangers();
  come('c', 2, fields);
  expect(warnings).toEqual([]);
  come('c', 5, fields);
  expect(warnings).toEqual([
    `c sends messages to this peer, which does not list it as a member: it ${what}; this peer lists a, b. Stop it, or give all members the same list`,
  ]);
});

test('No member is a stranger, nor is a request that names nobody', () => {
  const { warnings, come } = strangers();
  come('b', 5);
  come('c', 5, { peer: undefined });
  expect(warnings).toEqual([]);
});

test('At most 20 strangers are reported, because anybody can send messages under any name', () => {
  const { warnings, come } = strangers();
  for (let number = 1; number <= 30; number++) come(`stranger-${number}`, 1);
  for (let number = 1; number <= 30; number++) come(`stranger-${number}`, 2);
  expect(warnings.map((text) => text.split(' ')[0])).toEqual(
    Array.from({ length: 20 }, (_, at) => `stranger-${at + 1}`),
  );
});
