import { MAX_FAULTY_GROUPS } from '../wire/groups.js';
import type { JobFault } from '../wire/metrics-reply.js';
import type { RaftGroup } from './group.js';

/** The groups of a host that have a job fault, tracked so that no heartbeat has to scan thousands of healthy groups. */
export class FaultyGroups {
  readonly #groups = new Set<RaftGroup>();

  add(group: RaftGroup): void {
    this.#groups.add(group);
  }

  delete(group: RaftGroup): void {
    this.#groups.delete(group);
  }

  /** The faults of up to `MAX_FAULTY_GROUPS` groups. */
  faults(): readonly JobFault[] {
    return this.#current().flatMap((group) =>
      group.jobFaults().map((fault) => ({ ...fault, group: group.name })),
    );
  }

  /** The groups that peers should not transfer to this host. */
  names(): readonly string[] {
    return this.#current()
      .filter((group) => group.shouldAvoidLeadership)
      .map(({ name }) => name);
  }

  #current(): readonly RaftGroup[] {
    const faulty: RaftGroup[] = [];
    for (const group of this.#groups) {
      if (faulty.length === MAX_FAULTY_GROUPS) break;
      if (group.jobFaults().length > 0) faulty.push(group);
      else this.#groups.delete(group);
    }
    return faulty;
  }
}
