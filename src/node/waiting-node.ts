import type { ErrorReply } from '../core/errors.ts';
import type { ScheduleHost } from '../runtime/jobs/schedule-host.ts';
import type { Receive } from '../runtime/transport.ts';
import { decodePeerReply, decodeType } from '../wire/decode.ts';
import type { NodeDriver } from './driver.ts';
import type { LeaderWait } from './registry/leader-wait.ts';

/**
 * Keeps the core of a stopped node running until its runs have stored their results in the registry (see "Run leases
 * in the registry" in protocol.md). The node runs no other job, but it must stay able to lead: it may be the only
 * voter, or the only running one with the whole log.
 */
export class WaitingNode {
  readonly #host: ScheduleHost;
  readonly #leaderWait: () => LeaderWait | undefined;
  #driver: NodeDriver | null = null;
  #cancelTimer: () => void = () => {};

  /** @param leaderWait returns undefined without a registry */
  constructor(host: ScheduleHost, leaderWait: () => LeaderWait | undefined) {
    this.#host = host;
    this.#leaderWait = leaderWait;
  }

  get isWaiting(): boolean {
    return this.#driver !== null;
  }

  /** Wraps the handler of inbound requests. */
  wrap(receive: Receive): Receive {
    return (request, from, gone) => {
      const driver = this.#driver;
      if (driver === null) return receive(request, from, gone);
      const type = decodeType(request);
      // This fails the deploy gate, which must not count on a voter that can leave at any moment.
      // The `schedules` command still needs the id.
      if (type === 'state') return Promise.resolve({ ...STOPPING, ip: driver.options.ip });
      const reply = receive(request, from, gone);
      // Leaders prefer a successor without a job fault.
      return type === 'beat' ? reply.then((beat) => ({ ...beat, jobFault: true })) : reply;
    };
  }

  /** Resolves when the runs have ended or been aborted, and the core may stop. */
  async wait(driver: NodeDriver): Promise<void> {
    this.#driver = driver;
    this.#supervise(driver, 0, 0);
    const hasFinished = await this.#host.registryRuns.drain();
    this.#cancelTimer();
    if (hasFinished && driver.isLeader()) await handOver(driver);
    this.#driver = null;
  }

  /**
   * Call this after a handover, before the core stops. A run on a peer may have sent a write to this node just
   * before it heard of the handover. Without a reply, that write would fail with `OUTCOME_UNKNOWN`.
   */
  async awaitSuccessor(): Promise<void> {
    const { schedules, options, registryRuns } = this.#host;
    const leaderWait = this.#leaderWait();
    if (leaderWait === undefined || !registryRuns.isDrained) return;
    if (![...schedules.values()].some((schedule) => schedule.status().lastRun?.result === 'running')) return;
    const timeout = new AbortController();
    const cancelTimer = options.clock.setTimer(() => timeout.abort(), options.timing.requestTimeoutMs);
    await leaderWait.leader(timeout.signal).then(cancelTimer, cancelTimer);
  }

  /**
   * @param ledMs for how long the previous checks have found this node leading
   * @param leaderlessMs for how long they have found no leader
   */
  #supervise(driver: NodeDriver, ledMs: number, leaderlessMs: number): void {
    const { clock, timing } = driver.options;
    const { election } = driver;
    const isLeader = driver.isLeader();
    // A successor with a job fault may be waiting too, and would hand leadership straight back.
    const isSuitable = (ip: string): boolean => !election.peerHasFault(ip) || ledMs >= timing.leaderTimeoutMs;
    if (isLeader && election.liveSuccessors().some(isSuitable)) void handOver(driver);
    const isLeaderless = driver.core.peers.leader === null;
    if (isLeaderless) findLeader(driver, () => this.#leaderWait()?.update());
    else driver.foundLeader = null;
    // If all nodes are stopping, no leader will come, and the stop is waiting for the run.
    if (isLeaderless && leaderlessMs >= timing.leaderTimeoutMs) this.#leaderWait()?.settleForLastLeader();
    const next = (): void =>
      this.#supervise(
        driver,
        isLeader ? ledMs + timing.heartbeatMs : 0,
        isLeaderless ? leaderlessMs + timing.heartbeatMs : 0,
      );
    this.#cancelTimer = clock.setTimer(next, timing.heartbeatMs);
  }
}

const STOPPING: ErrorReply = {
  code: 'NOT_RUNNING',
  message: 'this node is shutting down, and will exit when its scheduled runs have ended',
};

/**
 * Asks the peers which of them leads. A stopping node may get no heartbeats although it can still send: it may have
 * been removed, or the application may have closed the server that it shares.
 */
function findLeader(driver: NodeDriver, onLeader: () => void): void {
  for (const ip of driver.core.peers.otherVoters)
    driver
      .ask(ip, { type: 'peer' })
      .then(decodePeerReply)
      .then(({ state, term }) => {
        if (state !== 'LEADER' || term < (driver.foundLeader?.term ?? 0)) return;
        driver.foundLeader = { ip, term };
        onLeader();
      })
      .catch(() => {}); // The run reports its own failures.
}

/** A failure needs no handling: either there is no other voter, or the core has stepped down. */
async function handOver(driver: NodeDriver): Promise<void> {
  await driver.transferLeadership().catch(() => {});
}
