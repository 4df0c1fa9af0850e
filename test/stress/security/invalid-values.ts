import type { RaftRequest } from 'raftbeat';

/** JSON values that a correct peer never sends. */
const VALUES: readonly unknown[] = [
  ...[Number.MAX_SAFE_INTEGER + 1, -1, 0.5, 1e308, '1', null, true, [], {}],
  'x'.repeat(100_000),
  JSON.parse(`${'['.repeat(1_000)}${']'.repeat(1_000)}`),
  JSON.parse('{"__proto__":{"isAdmin":true},"constructor":{"prototype":{"isAdmin":true}}}'),
];

/**
 * Returns altered copies of the requests for each invalid value. The first copy has the value in all of
 * `term`, `writes`, `peer` and `source`. If the request has a `peer`, a second copy has the value only in
 * `peer.term`.
 */
export function withInvalidValues(requests: readonly RaftRequest[]): readonly RaftRequest[] {
  return requests.flatMap((request) =>
    VALUES.flatMap((value) => [
      { ...request, term: value, writes: value, peer: value, source: value } as unknown as RaftRequest,
      ...('peer' in request ? [{ ...request, peer: { ...request.peer, term: value } } as RaftRequest] : []),
    ]),
  );
}
