import { describe, expect, test } from 'vitest';
import { Membership } from '../../../src/core/membership.js';
import { isSameNodeId } from '../../../src/core/node-id.js';
import { RaftPeerSet } from '../../../src/core/peer-set.js';

describe('node id spellings', () => {
  test.each([
    ['in any letter case', 'Web-1.Example:7001', 'web-1.example:7001'],
    ['with capital letters in its first part alone', 'WEB.b', 'web.b'],
    ['with a capital letter somewhere in a later part', 'web.aB', 'web.ab'],
    ['with a capital letter at the beginning of a later part', 'web.Ab', 'web.ab'],
    ['with a final dot', 'web-1.example.:7001', 'web-1.example:7001'],
    ['with a final dot and no port', 'web-1.example.', 'web-1.example'],
    ['with an accent that is a character of its own', 'cafe\u0301:7001', 'caf\u00e9:7001'],
    ['as an IPv6 address without brackets', '::1:7001', '[::1]:7001'],
    ['as an IPv6 address without brackets and port', '::1', '[::1]'],
    ['as an IPv6 address in capital letters', '[FD00::A]:7001', '[fd00::a]:7001'],
  ])('%s', (_how, one, other) => {
    expect(isSameNodeId(one, other)).toBe(true);
    expect(() => Membership.of([one, other])).toThrow('unique');
    const peers = new RaftPeerSet({ local: one, members: [other, 'b:1'] });
    expect(peers.others).toEqual(['b:1']);
    expect(peers.ips).toEqual([one, 'b:1']);
    expect(peers.member(other)).toEqual(peers.member(one));
  });
});

test.each([
  ['a:1', 'a:11'],
  ['a.b:1', 'ab:1'],
  ['.:1', ':1'],
  ['a.:1/b', 'a:1/b'],
  ['[a]:1/b', 'a:1/b'],
  ['x[a]:1', 'xa:1'],
])('%s and %s are two members', (one, other) => {
  expect(isSameNodeId(one, other)).toBe(false);
});
