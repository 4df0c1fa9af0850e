import type { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import { decodeDocument } from '../../../src/schedule/state/record-document.ts';
import type { Loss, State } from '../../../src/schedule/state/state.ts';
import { describeRuns, rangesOf } from '../../../src/wire/lost-runs.ts';
import type { Instance } from './service.ts';

interface Skip {
  readonly loss: Loss;
  /** The runs that were lost before, which this skip does not excuse. */
  readonly earlier: Loss | undefined;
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
  /** The loss in the state that each instance has received last. */
  readonly #received = new Map<Instance, Loss | undefined>();

  /** The skips that were stored and shown in health, but whose writer could not learn that. */
  get excused(): Loss[] {
    return this.#excused.map(({ loss }) => loss);
  }

  get #excused(): Skip[] {
    return [...this.#skips.values()].filter(({ wasInHealth, isConfirmed }) => wasInHealth && !isConfirmed);
  }

  excuses(tick: number): boolean {
    return this.#excused.some(({ loss, earlier }) => lists(loss, tick) && !lists(earlier, tick));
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
        skip.isStored &&
        messages.some((message) =>
          message.includes(
            `${skip.loss.cause === 'mixed' ? 'skipped or gave up on' : 'skipped'} the ${describeRuns(skip.loss)};`,
          ),
        );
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
    if (!hasSkip(state) || this.#skips.has(state.loss.clearedFromMs)) return;
    const { loss, writeId } = state;
    const progress = { isStored: false, wasInHealth: false, isConfirmed: false };
    this.#skips.set(loss.clearedFromMs, {
      loss,
      earlier: this.#received.get(writer),
      writer,
      writeId,
      ...progress,
    });
  }

  #onReceived(receiver: Instance, state: State | undefined): void {
    this.#received.set(receiver, state?.loss);
    if (!hasSkip(state)) return;
    const skip = this.#skips.get(state.loss.clearedFromMs);
    if (skip === undefined) return;
    skip.isStored = true;
    skip.isConfirmed ||= receiver === skip.writer && state.writeId === skip.writeId;
  }
}

/** A failure that joins a skip can set `clearedFromMs` to the time of its run. */
function hasSkip(state: State | undefined): state is State & { readonly loss: Loss } {
  const { loss, run } = state ?? {};
  return loss?.cause === 'skipped' || (loss?.cause === 'mixed' && loss.clearedFromMs !== run?.scheduledAtMs);
}

function lists(loss: Loss | undefined, tick: number): boolean {
  return (
    loss !== undefined && rangesOf(loss).some(({ firstMs, lastMs }) => firstMs <= tick && tick <= lastMs)
  );
}

/** Returns the state of the record's only schedule. */
function stateIn(text: string | null): State | undefined {
  const [state] = text === null ? [] : decodeDocument(text).values();
  return state as State | undefined;
}
