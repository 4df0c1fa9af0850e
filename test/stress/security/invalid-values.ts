import type { RaftRequest } from 'raftbeat';

/** JSON values that a correct peer never sends. */
const VALUES: readonly unknown[] = [
  ...[Number.MAX_SAFE_INTEGER + 1, -1, 0.5, 1e308, '1', null, true, [], {}],
  'x'.repeat(100_000),
  JSON.parse(`${'['.repeat(1_000)}${']'.repeat(1_000)}`),
  JSON.parse('{"__proto__":{"isAdmin":true},"constructor":{"prototype":{"isAdmin":true}}}'),
];

/**
 * Returns up to two altered copies of each request for each invalid value. In the first copy, `term`,
 * `writes`, `peer` and `source` are all set to the invalid value. In the second copy, only `peer.term` is set
 * to that value. The second copy is made only if the request has a `peer`.
 */
export function withInvalidValues(requests: readonly RaftRequest[]): readonly RaftRequest[] {
  return requests.flatMap((request) =>
    VALUES.flatMap((value) => [
      { ...request, term: value, writes: value, peer: value, source: value } as unknown as RaftRequest,
      ...('peer' in request ? [{ ...request, peer: { ...request.peer, term: value } } as RaftRequest] : []),
    ]),
  );
}
