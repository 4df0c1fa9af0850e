import { isDeepStrictEqual } from 'node:util';
import type { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import { decodeDocument } from '../../../src/schedule/state/record-document.ts';
import type { Loss, State } from '../../../src/schedule/state/state.ts';
import { describeRuns, rangesOf } from '../../../src/wire/lost-runs.ts';
import type { Instance } from './service.ts';

/** A write that has taken effect, and has changed the lost runs. */
interface StoredLoss {
  readonly loss: Loss;
  /** The runs that were lost before, which this write does not excuse. */
  readonly earlier: Loss | undefined;
  wasInHealth: boolean;
  /** Whether the writer has got a reply to its write, or has read that write back. */
  isConfirmed: boolean;
}

const VERBS = { skipped: 'skipped', failed: 'gave up on', mixed: 'skipped or gave up on' } as const;

const ignore = (): void => {};

/**
 * Finds the runs that were skipped or given up, but need no event under "Reports of lost runs" in the specification.
 * It watches only what an instance sends and receives, so a runner that overlooks a confirmation is not excused.
 */
export class UnconfirmedLosses {
  /** By `writeId`. An operator's write keeps that id, so only the first sender counts. */
  readonly #writers = new Map<string, Instance>();
  /**
   * The writes that any instance has received, by `writeId`, or null if the loss is not new. The run cannot serve
   * as the key: several leaders may try to give up on it, and only one of their writes takes effect.
   */
  readonly #stored = new Map<string, StoredLoss | null>();
  /** The loss in the newest of those writes. */
  #current: Loss | undefined;

  /** The losses that were stored and shown in health, but whose writer could not learn that. */
  get excused(): Loss[] {
    return this.#excused.map(({ loss }) => loss);
  }

  get #excused(): StoredLoss[] {
    return this.#losses.filter(({ wasInHealth, isConfirmed }) => wasInHealth && !isConfirmed);
  }

  get #losses(): StoredLoss[] {
    return [...this.#stored.values()].filter((stored) => stored !== null);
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
    for (const stored of this.#losses) {
      const text = `${VERBS[stored.loss.cause]} the ${describeRuns(stored.loss)};`;
      stored.wasInHealth ||= messages.some((message) => message.includes(text));
    }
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
    if (state && !this.#writers.has(state.writeId)) this.#writers.set(state.writeId, writer);
  }

  /** A write is based on a state that its writer has received, so writes first arrive here in their stored order. */
  #onReceived(receiver: Instance, state: State | undefined): void {
    if (state === undefined) return;
    const { loss, writeId } = state;
    if (!this.#stored.has(writeId)) {
      const earlier = this.#current;
      const isNew = loss !== undefined && !isDeepStrictEqual(loss, earlier);
      this.#stored.set(writeId, isNew ? { loss, earlier, wasInHealth: false, isConfirmed: false } : null);
      this.#current = loss;
    }
    const stored = this.#stored.get(writeId);
    if (stored) stored.isConfirmed ||= receiver === this.#writers.get(writeId);
  }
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
