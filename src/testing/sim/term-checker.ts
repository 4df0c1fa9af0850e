import type { Report } from './checks.ts';

export interface TermAndVote {
  readonly term: number;
  readonly voteFor: string | null;
}

/**
 * Checks that a node's term never decreases (S3), and that a node votes at most once per term (S4). Both
 * checks apply to the node's disk and to its messages.
 */
export class TermChecker {
  readonly #report: Report;
  readonly #lastSent = new Map<string, TermAndVote>();

  constructor(report: Report) {
    this.#report = report;
  }

  lastSentBy(ip: string): TermAndVote | null {
    return this.#lastSent.get(ip) ?? null;
  }

  /**
   * Checks the term and vote in a message against earlier messages and the `stored` state.
   *
   * @param before The term and vote that the node had last sent when it created this message. Newer messages
   *   may have been sent since.
   */
  onSent(
    ip: string,
    { term, voteFor }: TermAndVote,
    stored: TermAndVote | null,
    before: TermAndVote | null = this.lastSentBy(ip),
  ): void {
    const last = this.lastSentBy(ip);
    if (last?.term === term && last.voteFor === voteFor) return;
    this.checkTransition(ip, 'sent', before, { term, voteFor });
    const isOlder = last !== null && last !== before && isBehind({ term, voteFor }, last);
    if (isOlder) this.checkTransition(ip, 'sent', { term, voteFor }, last);
    else this.#lastSent.set(ip, { term, voteFor });
    const held = stored ?? { term: 0, voteFor: null };
    if (held.term > term || (held.term === term && (voteFor === null || held.voteFor === voteFor))) return;
    this.#report('S4', ip, `sent ${show({ term, voteFor })} while its store held ${show(held)}`);
  }

  /** Forgets the terms and votes that a node has sent, because a wiped node is no longer bound by them. */
  forget(ip: string): void {
    this.#lastSent.delete(ip);
  }

  /** Checks that the term did not decrease and the vote did not change within a term. */
  checkTransition(ip: string, how: 'saved' | 'sent', before: TermAndVote | null, after: TermAndVote): void {
    if (before === null) return;
    if (after.term < before.term)
      this.#report('S3', ip, `${how} term ${after.term} after term ${before.term}`);
    // A vote may change in term 0, because no election is held in that term.
    const isChange = before.term > 0 && before.voteFor !== null && after.voteFor !== before.voteFor;
    if (after.term === before.term && isChange)
      this.#report('S4', ip, `${how} ${show(after)} after ${show(before)}`);
  }
}

function isBehind(a: TermAndVote, b: TermAndVote): boolean {
  return a.term < b.term || (a.term === b.term && a.voteFor === null);
}

function show({ term, voteFor }: TermAndVote): string {
  return `term ${term} (${voteFor === null ? 'no vote' : `voted for ${voteFor}`})`;
}
