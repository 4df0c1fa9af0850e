import { until } from '../../support/runs.ts';
import { META, type MixedCluster } from './cluster.ts';

const PUBLISHERS = 10;

/** Concurrent writers that publish through one leader until that leader fails. */
export class Publishers {
  readonly acknowledged: string[] = [];
  /** Resolves when every writer has failed. */
  readonly ended: Promise<unknown>;
  #published = 0;

  constructor(cluster: MixedCluster, leader: string) {
    const publish = async (): Promise<never> => {
      for (;;) {
        const name = `${META}s${this.#published++}`;
        await cluster.publish(leader, name, { name });
        this.acknowledged.push(name);
      }
    };
    this.ended = Promise.allSettled(Array.from({ length: PUBLISHERS }, publish));
  }

  async acknowledge(count: number): Promise<void> {
    await until(
      () => this.acknowledged.length >= count,
      () => `${count} acknowledged datums, not ${this.acknowledged.length}`,
    );
  }
}
