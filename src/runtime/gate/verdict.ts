// The deploy gate's verdict, for both `checkVoters` and `raftbeat state --voters`.
import { nodeIdKey } from '../../core/node-id.ts';
import type { View } from '../../wire/state-view.ts';
import {
  type Agreement,
  agreementOf,
  type Finding,
  isDepartingLeader,
  unlistedLeaderProblems,
} from './agreement.ts';
import { sendProblems, voterExcuses, voterProblems, votersOf } from './voters.ts';

/** How the gate reaches and judges the members. */
export interface Inquiry {
  readonly queryAll: () => Promise<readonly Finding[]>;
  /** Whether a follower that cannot call its peers fails the gate. */
  readonly isStrict: boolean;
  /** Appended to the problem of a voter that did not respond. */
  readonly adviceIfSilent?: string;
}

export interface Verdict extends Agreement {
  readonly findings: readonly Finding[];
}

/** Queries the members. The gate passes if the result has no problems. */
export async function judgeVoters(inquiry: Inquiry): Promise<Verdict> {
  const findings = await inquiry.queryAll();
  return { findings, ...agreementOfVoters(findings, inquiry) };
}

/** Like `agreementOf`, but ignores observers and requires every voter to be able to vote. */
function agreementOfVoters(findings: readonly Finding[], { isStrict, adviceIfSilent }: Inquiry): Agreement {
  const statuses = findings.flatMap(({ status }) => status ?? []);
  const voters = new Set(votersOf(statuses).map(nodeIdKey));
  const isRelevant = (view: View): boolean => voters.has(nodeIdKey(view.ip)) || isDepartingLeader(view);
  const nodes = agreementOf(findings.filter(({ view }) => view !== null && isRelevant(view)));
  const excuses = voterExcuses(statuses);
  const stoppingIds = findings.flatMap(({ stoppingId }) => stoppingId ?? []);
  const failedCalls = sendProblems(statuses);
  const problems = [
    ...nodes.problems,
    ...unlistedLeaderProblems(statuses.filter(({ isHost }) => isHost)),
    ...voterProblems(statuses, excuses, adviceIfSilent, stoppingIds),
    ...(isStrict ? failedCalls : []),
  ];
  const unreachable = agreementOf(findings.filter(({ status }) => status === undefined)).problems;
  const informed = statuses.find(({ health }) => typeof health?.failuresTolerated === 'number');
  return {
    leader: nodes.leader,
    problems: problems.length === 0 ? [] : [...unreachable, ...problems],
    health: nodes.health ?? informed?.health ?? null,
    excused: excuses.groups,
    tolerated: isStrict ? [] : failedCalls,
  };
}
