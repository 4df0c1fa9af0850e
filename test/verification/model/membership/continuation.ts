import type { RaftCore } from '../../../../src/core/core.ts';
import type { RaftRequest } from '../../../../src/core/messages.ts';
import type { Output } from '../../../../src/core/outputs.ts';
import { isRejection } from './process.ts';
import { NOW, TIMING } from './setting.ts';

/** How long a cluster may take to elect a leader, in election timeouts. */
const ELECTION_LIMIT = 20;
const STEP_MS = TIMING.leaderTimeoutMs / 4;

/**
 * Checks liveness by running the cores onward from a state that the model checker has reached. The run has no
 * faults: the clock advances, timers fire, and every message arrives at once. A node that has no core in this
 * run counts as down.
 *
 * The run avoids the simplifications of the model checker's search, because a liveness check must allow
 * exactly the behavior of a real cluster. Pre-votes and leases are real, followers refuse to vote while their
 * leader may hold a lease, and terms and logs are unbounded.
 */
export class Continuation {
  readonly #cores: ReadonlyMap<string, RaftCore>;
  /**
   * The virtual time. It starts at a point when every lease has already expired, as if the cluster had paused
   * briefly. A node that was the leader must therefore be re-elected in order to pass the liveness check.
   */
  #now = NOW + TIMING.leaderTimeoutMs;

  constructor(cores: readonly RaftCore[]) {
    this.#cores = new Map(cores.map((core) => [core.self.ip, core]));
  }

  /**
   * Whether any node gains a lease within the time limit. With a registry, that node must also commit a batch
   * in its own term.
   */
  electsLeader(): boolean {
    const cores = [...this.#cores.values()];
    const end = this.#now + ELECTION_LIMIT * TIMING.leaderTimeoutMs;
    for (; this.#now < end; this.#now += STEP_MS) {
      for (const core of cores) {
        if (core.nextDeadline() > this.#now) continue;
        core.tick(this.#now);
        this.#settle();
        if (cores.some((each) => this.#leads(each))) return true;
      }
    }
    return false;
  }

  #leads(core: RaftCore): boolean {
    return core.isLeader(this.#now) && (core.datums === null || core.datums.base.term === core.self.term);
  }

  /** Executes outputs until no core has any left. */
  #settle(): void {
    for (let isBusy = true; isBusy;) {
      isBusy = false;
      for (const core of this.#cores.values()) {
        const outputs = core.takeOutputs();
        isBusy ||= outputs.length > 0;
        for (const output of outputs) this.#execute(core, output);
      }
    }
  }

  #execute(core: RaftCore, output: Output): void {
    if (output.type === 'save') core.saved(output.state, this.#now, output.data);
    else if (output.type === 'send') for (const to of output.to) this.#request(core, to, output.request);
    else if (output.type === 'fetchPeer')
      this.#request(core, output.from, {
        type: 'peer',
        ...(output.id === undefined ? {} : { id: output.id }),
      });
  }

  #request(sender: RaftCore, to: string, request: RaftRequest): void {
    const receiver = this.#cores.get(to);
    if (receiver === undefined) return;
    try {
      this.#exchange(sender, receiver, request);
    } catch (error) {
      if (!isRejection(error)) throw error;
      sender.requestFailed(to, request, error, this.#now);
    }
  }

  #exchange(sender: RaftCore, receiver: RaftCore, request: RaftRequest): void {
    const now = this.#now;
    const { ip } = receiver.self;
    if (request.type === 'beat') sender.receivedBeatReply(ip, receiver.receivedBeat(request, now), now);
    else if (request.type === 'vote') sender.receivedVoteReply(ip, receiver.receivedVote(request, now), now);
    else if (request.type === 'transfer') receiver.receivedTransfer(request, now);
    else if (request.type === 'peer')
      sender.receivedPeer(ip, receiver.getPeer(now, request.id, sender.self.ip), now);
    else throw new Error(`the membership model does not support ${request.type} requests`);
  }
}
