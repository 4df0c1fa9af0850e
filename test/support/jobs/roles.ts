import type { RaftNode } from 'raftbeat';
import { L } from '../constants.ts';
import { type Instance, type Kind, Service } from '../schedules/service.ts';
import { untilAborted } from './clusters.ts';

/** A service whose instances register different work. It records who is elected, and where the job runs. */
export class Roles extends Service {
  /** The id of each instance that was elected, in order. */
  readonly elected: string[] = [];
  /** The instances on which the job is running. */
  readonly running = new Set<Instance>();
  /** The instances on which the job throws, within one heartbeat interval. */
  readonly broken = new Set<Instance>();

  constructor(kind: Kind, options: ConstructorParameters<typeof Service>[1] = {}) {
    super(kind, options);
    for (const instance of this.instances) this.#watch(instance);
  }

  /** Starts an instance without jobs. */
  start(ip: string): Instance {
    return this.#watch(this.launch(ip));
  }

  /** Registers the job. Abort the result to remove it. */
  addJob(instance: Instance, retry = true): AbortController {
    const controller = new AbortController();
    const called = instance.raft.whileLeader(
      async (context) => {
        this.running.add(instance);
        try {
          while (!context.signal.aborted) {
            if (this.broken.has(instance)) throw new Error('broken');
            await Promise.race([instance.work(L / 4), untilAborted(context)]);
          }
        } finally {
          this.running.delete(instance);
        }
      },
      { retry, signal: controller.signal },
    );
    called.catch(() => {}); // With `retry: false`, the process survives the failure.
    return controller;
  }

  override kill(instance: Instance): void {
    super.kill(instance);
    this.running.delete(instance);
  }

  /** Advances time by some election timeouts, and returns who was elected meanwhile. */
  async electedWithin(timeouts: number): Promise<string[]> {
    const before = this.elected.length;
    await this.world.advance(timeouts * L);
    return this.elected.slice(before);
  }

  #watch(instance: Instance): Instance {
    const { raft, ip } = instance;
    (raft as RaftNode).on('makeLeader', ({ leader }) => leader.ip === ip && this.elected.push(ip));
    return instance;
  }
}
