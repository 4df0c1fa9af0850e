import { expect, test } from 'vitest';
import { UnknownPeerDetector } from '../../../../src/runtime/health/unknown-peer.ts';

function setUp() {
  const warnings: string[] = [];
  const detector = new UnknownPeerDetector((message) => warnings.push(message));
  const reject = (ip: string, times: number, request: object = {}): void => {
    for (let time = 0; time < times; time++) detector.onRejected(ip, request, ['a', 'b']);
  };
  return { warnings, reject };
}

test.each([
  ['did not send its member list', {}],
  ['did not send its member list', { members: 'c' }],
  ['lists c, b', { members: ['c', 'b', 'two words', 'two\nlines', 'end '] }],
])('when an unknown peer keeps sending requests, one warning says that the peer %s', (what, request) => {
  const { warnings, reject } = setUp();
  reject('c', 2, request);
  expect(warnings).toEqual([]);
  reject('c', 5, request);
  expect(warnings).toEqual([expect.stringContaining(`it ${what}; this node lists a, b.`)]);
});

test('UnknownPeerDetector warns about at most 20 unknown peers', () => {
  const { warnings, reject } = setUp();
  const names = Array.from({ length: 30 }, (_, at) => `unknown-${at}`);
  for (const name of names) reject(name, 1);
  for (const name of names) reject(name, 2);
  expect(warnings.map((text) => text.split(' ')[0])).toEqual(names.slice(0, 20));
});

test.each([
  [['a'], true, /stop it\. If this node belonged to that cluster and has lost its store/],
  [['a', 'b'], true, /Otherwise, stop it$/],
  [['a'], undefined, /Otherwise, stop it$/],
])(
  'the warning suspects a lost store only on a node that may have founded a cluster alone (%j, %s)',
  (members, mayBeWiped, ending) => {
    const warnings: string[] = [];
    const detector = new UnknownPeerDetector((message) => warnings.push(message));
    for (let time = 0; time < 3; time++) detector.onRejected('c', {}, members, mayBeWiped);
    expect(warnings).toEqual([expect.stringMatching(ending)]);
  },
);
