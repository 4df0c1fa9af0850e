import type { ErrorReply } from '../core/errors.js';
import type { LeasedRuns } from '../runtime/jobs/leased-runs.js';
import type { Receive } from '../runtime/transport.js';
import { decodeType } from '../wire/decode.js';
import type { NodeDriver } from './driver.js';

/**
 * Keeps the core of a stopped node running until its runs have stored their results in the registry (see "Run leases
 * in the registry" in protocol.md). The node runs no other job, but it must stay able to lead: it may be the only
 * voter, or the only running one with the whole log.
 */
export class WaitingNode {
  readonly #runs: LeasedRuns;
  #driver: NodeDriver | null = null;
  #cancelTimer: () => void = () => {};

  constructor(runs: LeasedRuns) {
    this.#runs = runs;
  }

  get isWaiting(): boolean {
    return this.#driver !== null;
  }

  /** Wraps the handler of inbound requests. */
  wrap(receive: Receive): Receive {
    return (request, from, gone) => {
      if (this.#driver === null) return receive(request, from, gone);
      const type = decodeType(request);
      // This fails the deploy gate, which must not count on a voter that can leave at any moment.
      if (type === 'state') return Promise.resolve(STOPPING);
      const reply = receive(request, from, gone);
      // Leaders prefer a successor without a job fault.
      return type === 'beat' ? reply.then((beat) => ({ ...beat, jobFault: true })) : reply;
    };
  }

  /** Resolves when the runs have ended or been aborted, and the core may stop. */
  async wait(driver: NodeDriver): Promise<void> {
    this.#driver = driver;
    this.#supervise(driver, 0);
    const hasFinished = await this.#runs.drain();
    this.#cancelTimer();
    if (hasFinished && driver.isLeader()) await handOver(driver);
    this.#driver = null;
  }

  /** @param ledMs for how long the previous checks have found this node leading */
  #supervise(driver: NodeDriver, ledMs: number): void {
    const { clock, timing } = driver.options;
    const { election } = driver;
    const isLeader = driver.isLeader();
    // A successor with a job fault may be waiting too, and would hand leadership straight back.
    const isSuitable = (ip: string): boolean => !election.peerHasFault(ip) || ledMs >= timing.leaderTimeoutMs;
    if (isLeader && election.liveSuccessors().some(isSuitable)) void handOver(driver);
    const next = (): void => this.#supervise(driver, isLeader ? ledMs + timing.heartbeatMs : 0);
    this.#cancelTimer = clock.setTimer(next, timing.heartbeatMs);
  }
}

const STOPPING: ErrorReply = {
  code: 'NOT_RUNNING',
  message: 'this node is shutting down, and will exit when its scheduled runs have ended',
};

/** A failure needs no handling: either there is no other voter, or the core has stepped down. */
async function handOver(driver: NodeDriver): Promise<void> {
  await driver.transferLeadership().catch(() => {});
}
