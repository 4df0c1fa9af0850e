import { RaftNode } from '../../node/node.ts';
import type { Clients } from './clients.ts';
import type { GroupChecker } from './group-checker.ts';
import { checkHealth } from './health.ts';
import type { Load } from './load.ts';
import { type Cluster, HEAL_PHASE_TIMEOUTS } from './plan.ts';
import type { Simulation } from './simulation.ts';

// Checks that the cluster recovers after the faults have ended.

/** The deadline for a stable leader after the faults, in multiples of the longest election timeout. */
const HEAL_DEADLINE_TIMEOUTS = 6;
/** The time for hosts to rebalance leadership, in multiples of the longest election timeout. */
const BALANCE_DEADLINE_TIMEOUTS = 11;

/**
 * Runs the fault-free phase and checks that the cluster recovers (L1). Returns the time in ms until the nodes
 * of every group agreed on a stable leader, or NaN if some group never did.
 */
export async function heal(
  sim: Simulation,
  clients: Clients | null,
  from: number,
  cluster: Cluster,
  load: Load | null,
): Promise<number> {
  const { leaderTimeoutMs, longestMs, groups } = cluster;
  const bound = from + HEAL_DEADLINE_TIMEOUTS * longestMs;
  const settled = groups?.options.balance ? from + BALANCE_DEADLINE_TIMEOUTS * longestMs : bound;
  const views = sim.checker.groupCheckers.map((groupChecker) => new Agreement(sim, groupChecker, settled));
  // A host that the faults have made suspect gets its share late, so groups may move until the shares are even.
  let isBalancing = groups?.options.balance === true;
  const update = (): void => {
    for (const view of views) view.update(isBalancing);
    if (isBalancing && sim.state.scheduler.now >= bound) isBalancing = !hasEvenShares(sim, views);
  };
  await sim.runUntil(bound, update);
  if (!sim.state.isOver) for (const view of views) view.check();
  if (!sim.state.isOver) checkSecondClusters(sim);
  await load?.finish(longestMs, update);
  const check = clients?.startProbes();
  // The wait under load must not shorten the time for the probes.
  const loadedMs = load === null ? 0 : sim.state.scheduler.now - bound;
  const nextFaultsAt = from + HEAL_PHASE_TIMEOUTS * leaderTimeoutMs + loadedMs;
  await sim.runUntil(Math.max(nextFaultsAt, settled), update);
  if (!sim.state.isOver) check?.();
  // Skip the health check while leadership may still be moving.
  const isAtRest = settled <= nextFaultsAt && views.every(({ since }) => !Number.isNaN(since));
  if (!sim.state.isOver && sim.state.violations.length === 0 && isAtRest) checkHealth(sim);
  if (!sim.state.isOver) checkReadmitted(sim);
  return Math.max(...views.map(({ since }) => since)) - from;
}

/** Whether the running voters with the highest priority lead all groups, in numbers that differ by at most one. */
function hasEvenShares(sim: Simulation, views: readonly Agreement[]): boolean {
  const voters = sim.liveMembers.map(({ member }) => member).filter(({ observer }) => !observer);
  const highest = Math.max(...voters.map(({ priority }) => priority));
  const shares = voters
    .filter(({ priority }) => priority === highest)
    .map(({ ip }) => views.filter((view) => view.isLedBy(ip)).length);
  const total = shares.reduce((sum, share) => sum + share, 0);
  return total === views.length && Math.max(...shares) - Math.min(...shares) <= 1;
}

/**
 * Checks that every voter that lost its disk was readmitted automatically (L3). Custom node classes are
 * skipped, because they may turn readmission off.
 */
function checkReadmitted(sim: Simulation): void {
  if (sim.state.options.nodes !== RaftNode) return;
  for (const machine of sim.liveMembers)
    if (sim.checker.commits?.voters.has(machine.ip) && !sim.checker.faultGuard.hasVotingHistory(machine))
      sim.state.report('L3', machine.ip, 'lost its disk and was not readmitted');
}

/**
 * A wiped node may have started a second cluster. Checks that such a node has stopped leading that cluster,
 * unless the original cluster has removed the node in the meantime.
 */
function checkSecondClusters(sim: Simulation): void {
  for (const { ip, blockedBy } of sim.state.machines)
    if (
      typeof blockedBy === 'object' &&
      blockedBy?.node?.isLeader() &&
      sim.checker.commits?.hasAlwaysVoted(ip)
    )
      sim.state.report('L1', ip, 'still leads a second cluster');
}

/** Tracks whether the nodes of one group agree on a leader after the faults. */
class Agreement {
  /** When the current agreement began, or NaN if there is none. */
  since: number = Number.NaN;
  readonly #sim: Simulation;
  readonly #groupChecker: GroupChecker;
  readonly #settled: number;
  #leader: string | null = null;
  #wasKnown = false;

  /** @param settled The time after which only balancing may change the leader. */
  constructor(sim: Simulation, groupChecker: GroupChecker, settled: number) {
    this.#sim = sim;
    this.#groupChecker = groupChecker;
    this.#settled = settled;
  }

  isLedBy(ip: string): boolean {
    const member = this.#sim.state.machine(ip).process?.groupMembers.get(this.#groupChecker.group);
    return this.#leader !== null && member?.peer.leader?.ip === ip;
  }

  update(isBalancing: boolean): void {
    const [first = null, ...others] = this.#views();
    const leader = others.every((view) => view === first) ? first : null;
    if (leader === this.#leader) return;
    const { now } = this.#sim.state.scheduler;
    this.#leader = leader;
    this.#wasKnown ||= leader !== null;
    this.since = leader === null ? Number.NaN : now;
    if (now > this.#settled && !isBalancing) this.#report('the leader changed');
  }

  /**
   * Reports a violation if the members disagree on the leader. While hosts are rebalancing, a handover may be
   * in progress. During that time, the check passes if the members agreed at some earlier point.
   */
  check(): void {
    const isMoving = this.#sim.state.scheduler.now < this.#settled;
    if (!(isMoving ? this.#wasKnown : this.#leader !== null))
      this.#report(`no common leader ${HEAL_DEADLINE_TIMEOUTS} election timeouts after the faults`);
  }

  #report(what: string): void {
    const views = this.#views();
    const each = this.#sim.liveMembers.map(({ ip }, at) => `${ip} knows ${views[at] ?? 'none'}`);
    this.#groupChecker.report('L1', '', `${what}: ${each.join(', ')}`);
  }

  /** Returns the leader and term as seen by each member. A leader that stays down counts as none. */
  #views(): readonly (string | null)[] {
    return this.#sim.liveMembers.map(({ process }) => {
      const leader = process?.groupMembers.get(this.#groupChecker.group)?.peer.leader;
      const isDown = this.#sim.state.machines.some(
        ({ ip, blockedBy }) => ip === leader?.ip && blockedBy === 'abandon',
      );
      return leader && !isDown ? `${leader.ip} in term ${leader.term}` : null;
    });
  }
}
