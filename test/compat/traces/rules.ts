/**
 * The only permitted deviations from the recordings, numbered as in src/docs/protocol.md. The Nacos model
 * implements each of them.
 */
export const RULES = {
  D2: 'only a candidate counts votes, and only those for itself in its current term',
  D4: 'the term and vote are persisted',
  D6: 'non-members are rejected and never added implicitly; a reply is attributed to the peer that was asked',
  D8: 'the winner emits makeLeader, too',
  D9: 'a lost leader is cleared and reported through leaderLost',
  D14: 'a former leader is queried once, and demoted if that query or a heartbeat fails; stale replies and reports about the local node are ignored',
  D15: 'a node waits one election timeout after startup before it campaigns',
  D18: 'a single node is its own quorum',
  throw: 'a failed send counts as an unanswered request and does not abort later sends',
  version: 'Nacos 1.3.2 changed this; raftbeat follows 1.2.1',
} as const;

export type Rule = keyof typeof RULES;

export const ALL_RULES: ReadonlySet<Rule> = new Set(Object.keys(RULES) as Rule[]);
