import type { RaftCore } from '../core/core.ts';
import { allowedSuccessors, hasWholeLog, preferredSuccessors } from '../core/successors.ts';

/** What the caller of a handover says about the successor. Without any field, the core chooses. */
export interface SuccessorChoice {
  /** The voter that the user has named. It gets the transfer even if it is not ready. */
  readonly to?: string | undefined;
  /** The voter that balancing or a job failover has picked. It must still be allowed at the time of the transfer. */
  readonly suggested?: string | undefined;
  /** The voters among which `suggested` was picked. By default, it was picked among all. */
  readonly isCandidate?: ((ip: string) => boolean) | undefined;
}

/** Resigns at once, and returns the successor. @throws any RaftError that `RaftCore.resign` throws */
export function resignNow(core: RaftCore, now: number, choice: SuccessorChoice): string {
  return core.resign(now, targetOf(core, choice, false));
}

/** Whether this node leads, and the voter that should take over lacks a part of the log. */
export function isSuccessorBehind(core: RaftCore, choice: SuccessorChoice): boolean {
  if (core.registry === null || !core.peers.isProtocolLeader) return false;
  const successor = targetOf(core, choice, true) ?? preferredSuccessors(core, true)[0];
  return successor !== undefined && !hasWholeLog(core, core.peers.spelled(successor));
}

/** Applies the core's rule for successors to some of the voters. Returns undefined if none of them is live. */
export function bestSuccessorAmong(core: RaftCore, isCandidate: (ip: string) => boolean): string | undefined {
  const priorityOf = (ip: string): number => core.peers.member(ip)?.priority ?? 0;
  const allowed = allowedSuccessors(core, { mayCatchUp: true, isCandidate });
  return (
    preferredSuccessors(core, true).find(isCandidate) ??
    allowed.toSorted((a, b) => priorityOf(b) - priorityOf(a))[0]
  );
}

function targetOf(
  core: RaftCore,
  { to, suggested, isCandidate }: SuccessorChoice,
  mayCatchUp: boolean,
): string | undefined {
  return to ?? allowedSuccessors(core, { mayCatchUp, isCandidate }).find((ip) => ip === suggested);
}
