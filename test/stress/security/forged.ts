import type { PeerSnapshot, RaftRequest } from 'raftbeat';

/**
 * Returns requests that claim to come from `ip`. Each would change the term, vote, leader or data if it were
 * accepted.
 */
export function forged(ip: string, term: number, key: string): readonly RaftRequest[] {
  const peer = { ip, term, state: 'LEADER', voteFor: ip, leaderDueMs: 0, heartbeatDueMs: 0 } as const;
  const candidate = { ...peer, state: 'CANDIDATE' } as const;
  const revision = { term, seq: term };
  return [
    { type: 'beat', peer, datums: [], sentAt: 0, leaderTimeoutMs: 500 },
    { type: 'vote', peer: candidate, transfer: true, revision },
    { type: 'vote', peer: candidate, preVote: true, round: 1, revision },
    { type: 'transfer', peer },
    { type: 'resign' },
    { type: 'members', action: 'removePeer', ip },
    { type: 'member', process: 1, number: 1, term: 1, change: { action: 'add', ip: 'forged' } },
    { type: 'writes', process: 1, term: 1, writes: [{ number: 1, key, value: '1' }] },
  ];
}

/** Like `forged`, but returns the requests of a cluster with Nacos rules. */
export function forgedForNacos(ip: string, term: number, key: string): readonly RaftRequest[] {
  const source: PeerSnapshot = {
    ip,
    term,
    state: 'LEADER',
    voteFor: ip,
    leaderDueMs: 0,
    heartbeatDueMs: 0,
  };
  const datum = { key, value: {}, timestamp: term };
  return [
    { type: 'beat', peer: source, datums: [{ key, timestamp: term }] },
    { type: 'vote', peer: { ...source, state: 'CANDIDATE' } },
    { type: 'nacosCommit', datum, source },
    { type: 'nacosDelete', key, source },
    { type: 'nacosPublish', key, value: {} },
    { type: 'nacosRemove', key },
  ];
}
