/**
 * Flags for the protocol fixes that raftbeat adds to the Nacos protocol. All of these fixes must be disabled
 * in a cluster that includes Nacos 1.x servers (section 5 of the specification). Rule ids such as D1 refer to
 * section 2. Rules D2, D4, D6, D9, D14 and D18 have no flag, because they always apply.
 *
 * The flags only describe a rule set. raftbeat does not read them, so changing a flag has no effect.
 */
export interface Rules {
  /** D1: a node adopts a higher term from any reply or accepted heartbeat. */
  readonly adoptsHigherTerms: boolean;
  /** D3: a leader needs a lease, and steps down when it ends. */
  readonly leases: boolean;
  /** D5: each term has one leader, and a heartbeat never overwrites a vote. */
  readonly oneLeaderPerTerm: boolean;
  /**
   * D7: a node can grant a vote request for its current term, unless it has already voted for another
   * candidate. Denying a vote request does not change the node's state.
   */
  readonly grantsUnspentVotes: boolean;
  /** D8: re-election in a new term counts as a leader change. */
  readonly termsTellLeadersApart: boolean;
  /**
   * D10, D15: followers promise their leader not to elect another node. The flag also covers pre-votes, the
   * start-up wait and empty-store recovery.
   */
  readonly promises: boolean;
  /**
   * D11 to D13: revisions track data freshness. If this flag is false, heartbeats list every key, and every
   * write raises the term.
   */
  readonly revisions: boolean;
  /** D16: followers campaign in rank order instead of at random. */
  readonly rankedTimeouts: boolean;
}

/**
 * `raftbeat` guarantees at most one leader at a time. `nacos` interoperates with Nacos servers, and allows
 * split brain as they do.
 */
export type RulesName = 'raftbeat' | 'nacos';

export const RULES: Readonly<Record<RulesName, Rules>> = { raftbeat: all(true), nacos: all(false) };

function all(isOn: boolean): Rules {
  return {
    adoptsHigherTerms: isOn,
    leases: isOn,
    oneLeaderPerTerm: isOn,
    grantsUnspentVotes: isOn,
    termsTellLeadersApart: isOn,
    promises: isOn,
    revisions: isOn,
    rankedTimeouts: isOn,
  };
}
