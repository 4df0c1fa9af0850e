import { Emitter } from './emitter.ts';
import type { RaftError } from './errors.ts';
import type { RaftEvents } from './events.ts';
import type { Output } from './outputs.ts';

/** Buffers outputs and events during an input, so that callers never see a partially updated state. */
export class OutputBuffer extends Emitter<RaftEvents> {
  #outputs: Output[] | null = null;
  #events: (() => void)[] | null = null;
  #holds = 0;

  /** Queues an output. */
  output(output: Output): void {
    this.#outputs ??= [];
    this.#outputs.push(output);
  }

  /** @internal Whether a save is queued. */
  hasSaveQueued(): boolean {
    return this.#outputs?.some(({ type }) => type === 'save') === true;
  }

  /** Returns the outputs queued since the last call. Execute them in order; see `Output`. */
  takeOutputs(): readonly Output[] {
    const outputs = this.#outputs ?? NO_OUTPUTS;
    this.#outputs = null;
    return outputs;
  }

  /** Emits an `error` event. */
  report(error: RaftError): void {
    this.queue(() => this.emit('error', error));
  }

  /** @internal Emits an `error` event with the next input, when the caller has had time to add a listener. */
  reportLater(error: RaftError): void {
    this.#events ??= [];
    this.#events.push(() => this.emit('error', error));
  }

  /** Defers events until the matching `release`. Calls may be nested. */
  hold(): void {
    this.#holds++;
  }

  /**
   * Ends the deferral of events that `hold()` began. The outermost call emits the deferred events, and any
   * further events that their listeners trigger.
   */
  release(): void {
    if (this.#holds === 1 && this.#events !== null) {
      for (const emit of this.#events) emit();
      this.#events = null;
    }
    this.#holds--;
  }

  /** Emits an event now, or defers it if called between `hold()` and `release()`. */
  protected queue(emit: () => void): void {
    this.#events ??= [];
    this.#events.push(emit);
    this.hold();
    this.release();
  }
}

const NO_OUTPUTS: readonly Output[] = [];
