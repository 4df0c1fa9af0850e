import { RaftNode } from '../../node/node.js';
import type { Clients } from './clients.js';
import { checkHealth } from './health.js';
import { type Cluster, HEAL_L } from './plan.js';
import type { Watch } from './watch.js';
import type { World } from './world.js';

// Checks that the cluster does its work again once the faults have ended.

/** The deadline for a stable leader after the faults, in multiples of the longest election timeout. */
const HEALS_WITHIN_L = 6;
/** The same deadline when hosts rebalance leadership. */
const BALANCES_WITHIN_L = 11;

/** L1: returns the time in ms until every group had a stable, agreed leader, or NaN if one never did. */
export async function heal(
  world: World,
  clients: Clients | null,
  from: number,
  cluster: Cluster,
): Promise<number> {
  const { leaderTimeoutMs, longestMs, groups } = cluster;
  const bound = from + HEALS_WITHIN_L * longestMs;
  const settled = groups?.options.balance ? from + BALANCES_WITHIN_L * longestMs : bound;
  const views = world.checker.watches.map((watch) => new Agreement(world, watch, settled));
  const look = (): void => {
    for (const view of views) view.look();
  };
  await world.runUntil(bound, look);
  if (!world.scene.isOver) for (const view of views) view.check();
  if (!world.scene.isOver) checkStrays(world);
  const check = clients?.settle();
  const nextFaultsAt = from + HEAL_L * leaderTimeoutMs;
  await world.runUntil(Math.max(nextFaultsAt, settled), look);
  if (!world.scene.isOver) check?.();
  // Hosts with a longer timeout may still be balancing when the next faults begin, so they never settle.
  if (!world.scene.isOver && world.scene.violations.length === 0 && settled <= nextFaultsAt)
    checkHealth(world);
  if (!world.scene.isOver) checkReadmitted(world);
  return Math.max(...views.map(({ since }) => since)) - from;
}

/** L3: every voter that lost its disk votes again, with no operator. Other node classes may predate readmission or turn it off. */
function checkReadmitted(world: World): void {
  if (world.scene.options.nodes !== RaftNode) return;
  for (const place of world.liveMembers)
    if (world.checker.ledger?.voters.has(place.ip) && !world.checker.quorums.remembers(place))
      world.scene.report('L3', place.ip, 'lost its disk and was not readmitted');
}

/** A wiped founder must have given up its second cluster, unless the first one has removed it in the meantime. */
function checkStrays(world: World): void {
  for (const { ip, heldBy } of world.scene.places)
    if (typeof heldBy === 'object' && heldBy?.node?.isLeader() && world.checker.ledger?.hasAlwaysVoted(ip))
      world.scene.report('L1', ip, 'still leads a second cluster');
}

/** Tracks whether the nodes of one group agree on a leader after the faults. */
class Agreement {
  /** When the current agreement began, or NaN if there is none. */
  since: number = Number.NaN;
  readonly #world: World;
  readonly #watch: Watch;
  readonly #settled: number;
  #leader: string | null = null;
  #wasKnown = false;

  /** @param settled The time after which the leader must not change. */
  constructor(world: World, watch: Watch, settled: number) {
    this.#world = world;
    this.#watch = watch;
    this.#settled = settled;
  }

  look(): void {
    const [first = null, ...others] = this.#views();
    const leader = others.every((view) => view === first) ? first : null;
    if (leader === this.#leader) return;
    const { now } = this.#world.scene.scheduler;
    this.#leader = leader;
    this.#wasKnown ||= leader !== null;
    this.since = leader === null ? Number.NaN : now;
    if (now > this.#settled) this.#report('the leader changed');
  }

  /** While hosts are rebalancing, a handover may be in progress, so any earlier agreement is enough. */
  check(): void {
    const isMoving = this.#world.scene.scheduler.now < this.#settled;
    if (!(isMoving ? this.#wasKnown : this.#leader !== null))
      this.#report(`no common leader ${HEALS_WITHIN_L} election timeouts after the faults`);
  }

  #report(what: string): void {
    const views = this.#views();
    const each = this.#world.liveMembers.map(({ ip }, at) => `${ip} knows ${views[at] ?? 'none'}`);
    this.#watch.report('L1', '', `${what}: ${each.join(', ')}`);
  }

  /** Returns the leader and term as seen by each member. */
  #views(): readonly (string | null)[] {
    return this.#world.liveMembers.map(({ process }) => {
      const leader = process?.parts.get(this.#watch.group)?.peer.leader;
      return leader ? `${leader.ip} in term ${leader.term}` : null;
    });
  }
}
