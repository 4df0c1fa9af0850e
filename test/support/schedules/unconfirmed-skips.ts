import type { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import { runsOf } from '../../../src/schedule/reporting/reports.ts';
import { decodeDocument } from '../../../src/schedule/state/record-document.ts';
import type { Loss, State } from '../../../src/schedule/state/state.ts';
import type { Instance } from './service.ts';

interface Skip {
  readonly loss: Loss;
  readonly writer: Instance;
  readonly writeId: string;
  isStored: boolean;
  wasInHealth: boolean;
  /** Whether the writer has got a reply to its write, or has read that write back. */
  isConfirmed: boolean;
}

const ignore = (): void => {};

/**
 * Finds the skips for which the specification requires no `SCHEDULE_SKIPPED`, under "Reports of lost runs". It watches
 * only what an instance sends and receives, so a runner that overlooks a confirmation is not excused.
 */
export class UnconfirmedSkips {
  /** By `clearedFromMs`, which is the time of the skip. Later writes copy it. */
  readonly #skips = new Map<number, Skip>();

  /** The skips that were stored and shown in health, but whose writer could not learn that. */
  get excused(): Loss[] {
    return [...this.#skips.values()]
      .filter(({ wasInHealth, isConfirmed }) => wasInHealth && !isConfirmed)
      .map(({ loss }) => loss);
  }

  /** Call this before the instance registers the schedule. The wrappers add no delay, so seeds keep their stories. */
  watch(instance: Instance): void {
    if (instance.record === undefined) this.#watchRegistry(instance, instance.raft as RaftNode);
    else this.#watchRecord(instance, instance.record);
  }

  sampleHealth(instances: readonly Instance[]): void {
    const messages = instances.flatMap(({ faults }) => faults.map(({ message }) => message));
    for (const skip of this.#skips.values())
      skip.wasInHealth ||=
        skip.isStored && messages.some((message) => message.includes(`skipped the ${runsOf(skip.loss)};`));
  }

  #watchRegistry(instance: Instance, node: RaftNode): void {
    const publish = node.publish.bind(node);
    node.publish = (key, value, options) => {
      this.#onSent(instance, value as State);
      const reply = publish(key, value, options);
      reply.then(() => this.#onReceived(instance, value as State), ignore);
      return reply;
    };
    node.listen('raftbeat/schedules/report', (datum) => this.#onReceived(instance, datum?.value as State));
  }

  #watchRecord(instance: Instance, record: SharedRecord): void {
    const { read, swap } = record;
    const onReply = (text: string | null, signal: AbortSignal): void => {
      // The caller has abandoned a call whose signal is aborted, so it never sees this reply.
      if (!signal.aborted) this.#onReceived(instance, stateIn(text));
    };
    record.read = (options) => {
      const reply = read(options);
      reply.then((text) => onReply(text, options.signal), ignore);
      return reply;
    };
    record.swap = (expected, next, options) => {
      this.#onSent(instance, stateIn(next));
      const reply = swap(expected, next, options);
      reply.then((isStored) => isStored && onReply(next, options.signal), ignore);
      return reply;
    };
  }

  #onSent(writer: Instance, state: State | undefined): void {
    if (state?.loss?.cause !== 'skipped' || this.#skips.has(state.loss.clearedFromMs)) return;
    const { loss, writeId } = state;
    const progress = { isStored: false, wasInHealth: false, isConfirmed: false };
    this.#skips.set(loss.clearedFromMs, { loss, writer, writeId, ...progress });
  }

  #onReceived(receiver: Instance, state: State | undefined): void {
    if (state?.loss?.cause !== 'skipped') return;
    const skip = this.#skips.get(state.loss.clearedFromMs);
    if (skip === undefined) return;
    skip.isStored = true;
    skip.isConfirmed ||= receiver === skip.writer && state.writeId === skip.writeId;
  }
}

/** Returns the state of the record's only schedule. */
function stateIn(text: string | null): State | undefined {
  const [state] = text === null ? [] : decodeDocument(text).values();
  return state as State | undefined;
}
