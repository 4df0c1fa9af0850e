import type { VoteReply } from '../../core/messages.ts';
import type { Report } from './checks.ts';
import type { GroupMember } from './state.ts';
import type { TermAndVote } from './term-checker.ts';

/**
 * Checks that a candidate starts a new term only after a pre-vote quorum or a leadership transfer (L2), and
 * that each term has at most one winner, elected by a quorum (S1).
 */
export class ElectionChecker {
  readonly #report: Report;
  readonly #votersOf: (member: GroupMember) => ReadonlySet<string>;
  readonly #winners = new Map<number, string>();
  #highestTerm = 0;

  /** @param votersOf Returns the voters in a process's view of the membership. */
  constructor(report: Report, votersOf: (member: GroupMember) => ReadonlySet<string>) {
    this.#report = report;
    this.#votersOf = votersOf;
  }

  get count(): number {
    return this.#winners.size;
  }

  onPreVoteRequest(member: GroupMember, number: number, { term, voteFor }: TermAndVote, now: number): void {
    if (member.round?.number !== number)
      member.round = { number, term, voteFor, openedAt: now, grants: new Set([member.ip]) };
  }

  /**
   * Cancels any pre-vote round that the node opened before `now`. Called when the node accepts a heartbeat or
   * grants a vote.
   */
  cancelPreVoteRound(member: GroupMember, now: number): void {
    if (member.round !== null && member.round.openedAt < now) member.round = null;
  }

  onCampaign(member: GroupMember, term: number, transfer: boolean): void {
    if (member.candidateTerm === term) return;
    member.candidateTerm = term;
    member.votes.clear();
    member.votes.add(member.ip);
    const { round, name } = member;
    member.round = null;
    this.recordTerm(term);
    if (transfer) {
      if (!member.transferTerms.has(term - 1))
        this.#report('L2', name, `campaigns in term ${term} for a transfer that it never received`);
      return;
    }
    const grants = round?.term === term ? round.grants.size : 0;
    const majority = this.#majorityOf(member);
    if (grants < majority)
      this.#report('L2', name, `raises its term to ${term} with ${grants} of ${majority} pre-votes`);
  }

  onVoteReply(member: GroupMember, by: string, { granted, round, term, voteFor }: VoteReply): void {
    if (!granted || !this.#votersOf(member).has(by)) return;
    if (round === undefined) {
      if (term === member.candidateTerm && voteFor === member.ip) member.votes.add(by);
    } else if (round === member.round?.number) member.round.grants.add(by);
  }

  /** Records that a candidate entered `term`, even if it sent no message in that term. */
  recordTerm(term: number): void {
    this.#highestTerm = Math.max(this.#highestTerm, term);
  }

  checkTermExists(name: string, term: number): void {
    if (term > this.#highestTerm) this.#report('L2', name, `is in term ${term}, in which no node campaigned`);
  }

  /**
   * Called when a node announces that it won `term`. Also called when a node sends a heartbeat, because only
   * the winner of a term may send heartbeats.
   */
  onWin(member: GroupMember, term: number): void {
    const { ip, name } = member;
    const winner = this.#winners.get(term);
    if (winner === name) return;
    if (winner !== undefined) this.#report('S1', name, `won term ${term}, which ${winner} also won`);
    this.#winners.set(term, name);
    // The only voter of a cluster sends no vote requests, so the checker never sees its campaign. Count that
    // voter's vote for itself here.
    const votes = member.candidateTerm === term ? member.votes.size : Number(this.#votersOf(member).has(ip));
    const majority = this.#majorityOf(member);
    if (votes < majority) this.#report('S1', name, `won term ${term} with ${votes} of ${majority} votes`);
  }

  #majorityOf(member: GroupMember): number {
    return Math.floor(this.#votersOf(member).size / 2) + 1;
  }
}
