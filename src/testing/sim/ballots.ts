import type { VoteReply } from '../../core/messages.js';
import type { Report } from './checks.js';
import type { Part } from './scene.js';

/** Checks S1 and L2: a candidate needs a pre-vote quorum or a transfer, and a winner needs a quorum of votes. */
export class Ballots {
  readonly #report: Report;
  readonly #votersOf: (part: Part) => ReadonlySet<string>;
  readonly #winners = new Map<number, string>();
  #highestTerm = 0;

  /** @param votersOf Returns the voters in a process's view of the membership. */
  constructor(report: Report, votersOf: (part: Part) => ReadonlySet<string>) {
    this.#report = report;
    this.#votersOf = votersOf;
  }

  get elections(): number {
    return this.#winners.size;
  }

  asks(part: Part, number: number, term: number, now: number): void {
    if (part.round?.number !== number)
      part.round = { number, term, openedAt: now, grants: new Set([part.name]) };
  }

  /** Accepting a heartbeat or granting a vote cancels any pre-vote round opened before `now`. */
  closes(part: Part, now: number): void {
    if (part.round !== null && part.round.openedAt < now) part.round = null;
  }

  campaigns(part: Part, term: number, transfer: boolean): void {
    if (part.candidateTerm === term) return;
    part.candidateTerm = term;
    part.votes.clear();
    part.votes.add(part.name);
    const { round, name } = part;
    part.round = null;
    this.existed(term);
    if (transfer) {
      if (!part.orders.has(term - 1))
        this.#report('L2', name, `campaigns in term ${term} for a transfer that it never received`);
      return;
    }
    const grants = round?.term === term ? round.grants.size : 0;
    const majority = this.#majorityOf(part);
    if (grants < majority)
      this.#report('L2', name, `raises its term to ${term} with ${grants} of ${majority} pre-votes`);
  }

  answered(part: Part, by: string, { granted, round, term, voteFor }: VoteReply): void {
    if (!granted || !this.#votersOf(part).has(by)) return;
    if (round === undefined) {
      if (term === part.candidateTerm && voteFor === part.name) part.votes.add(by);
    } else if (round === part.round?.number) part.round.grants.add(by);
  }

  /** A candidate entered `term`, whether or not it sent anything. */
  existed(term: number): void {
    this.#highestTerm = Math.max(this.#highestTerm, term);
  }

  isIn(name: string, term: number): void {
    if (term > this.#highestTerm) this.#report('L2', name, `is in term ${term}, in which no node campaigned`);
  }

  /** Called when a node announces a win or sends a heartbeat, which implies one. */
  won(part: Part, term: number): void {
    const { name } = part;
    const winner = this.#winners.get(term);
    if (winner === name) return;
    if (winner !== undefined) this.#report('S1', name, `won term ${term}, which ${winner} also won`);
    this.#winners.set(term, name);
    // A sole voter sends no vote requests, so its candidacy goes unseen.
    const votes = part.candidateTerm === term ? part.votes.size : Number(this.#votersOf(part).has(name));
    const majority = this.#majorityOf(part);
    if (votes < majority) this.#report('S1', name, `won term ${term} with ${votes} of ${majority} votes`);
  }

  #majorityOf(part: Part): number {
    return Math.floor(this.#votersOf(part).size / 2) + 1;
  }
}
