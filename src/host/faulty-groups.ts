import { countFitting, wireLength } from '../core/message-size.ts';
import { MAX_FAULTY_GROUPS } from '../wire/groups.ts';
import { messageCapacity } from '../wire/limits.ts';
import type { JobFault } from '../wire/metrics-reply.ts';
import type { BeatsReply } from '../wire/replies.ts';
import type { HostedGroup } from './hosted-group.ts';

/**
 * The groups of a host in which a job or schedule has a problem, such as a failure or a hang. They are kept
 * in a separate set, so that no heartbeat has to scan thousands of healthy groups.
 */
export class FaultyGroups {
  readonly #groups = new Set<HostedGroup>();

  add(group: HostedGroup): void {
    this.#groups.add(group);
  }

  delete(group: HostedGroup): void {
    this.#groups.delete(group);
  }

  get isEmpty(): boolean {
    return this.#groups.size === 0;
  }

  /** Returns the job and schedule problems of up to `MAX_FAULTY_GROUPS` groups. */
  faults(): readonly JobFault[] {
    return this.#select((group) => group.jobFaults().length > 0).flatMap((group) =>
      group.jobFaults().map((fault) => ({ ...fault, group: group.name })),
    );
  }

  /**
   * Returns the fields of a heartbeat reply that tell peers which groups not to transfer to this host. Each
   * list is cut to a third of a message, because a lost reply would cost the lease of every group.
   */
  hints(maxRequestBytes: number | undefined): Pick<BeatsReply, 'faulty' | 'failed'> {
    const room = messageCapacity(maxRequestBytes) / 3;
    const namesOf = (matches: (group: HostedGroup) => boolean): readonly string[] => {
      const names = this.#select(matches).map(({ name }) => name);
      const count = countFitting(names, room, (name) => wireLength(name) + 1);
      return names.slice(0, count);
    };
    const faulty = namesOf((group) => group.shouldAvoidLeadership);
    const failed = namesOf((group) => group.hasFailedJob);
    return { ...(faulty.length > 0 && { faulty }), ...(failed.length > 0 && { failed }) };
  }

  /**
   * Returns the first `MAX_FAULTY_GROUPS` groups that match. It also forgets the groups whose jobs and
   * schedules no longer have a problem.
   */
  #select(matches: (group: HostedGroup) => boolean): readonly HostedGroup[] {
    const selected: HostedGroup[] = [];
    for (const group of this.#groups) {
      if (selected.length === MAX_FAULTY_GROUPS) break;
      if (matches(group)) selected.push(group);
      else if (!group.hasFailedJob && group.jobFaults().length === 0) this.#groups.delete(group);
    }
    return selected;
  }
}
