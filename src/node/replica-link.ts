import type { JobRunner } from '../runtime/jobs/job-runner.ts';

/**
 * What a `Replica` and the `RaftNode` that it wraps know about each other. It is a class so that the node can tell
 * it from an argument that an application's subclass passes on.
 */
export class ReplicaLink {
  /** The replica's name in the node's messages. */
  readonly label: string;
  /** Whether the node may take up a leadership that it has just won. */
  readonly mayLead: () => boolean;
  /** Whether the previous leader asked this replica not to hand back. */
  readonly wasHandoverOneWay: () => boolean;
  /** Called at the end of each shutdown, after the last scheduled run has ended. */
  readonly onShutDown: () => void;
  /** Set by the node's constructor. */
  jobs!: JobRunner;

  constructor({ label, mayLead, wasHandoverOneWay, onShutDown }: Omit<ReplicaLink, 'jobs'>) {
    this.label = label;
    this.mayLead = mayLead;
    this.wasHandoverOneWay = wasHandoverOneWay;
    this.onShutDown = onShutDown;
  }
}
