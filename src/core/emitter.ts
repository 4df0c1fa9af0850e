import { EventEmitter } from 'eventemitter3';
import { RaftError, textOf } from './errors.ts';

/**
 * How eventemitter3 stores a listener. `Emitter` reads these records directly, because the public
 * `listeners()` omits the context and the inherited `emit` stops at the first listener that throws.
 */
interface Registration {
  readonly fn: (...args: unknown[]) => unknown;
  readonly context: unknown;
  readonly once: boolean;
}

interface Registrations {
  readonly _events: Record<PropertyKey, Registration | Registration[] | undefined>;
}

// biome-ignore-start lint/suspicious/noExplicitAny: `unknown` would break test doubles that return a listener's result

/**
 * eventemitter3's listener type, except that the result is `any`, because typescript-eslint rejects an async
 * function where `void` is expected. The type must stay conditional, or an override that takes
 * `Parameters<RaftNode['on']>` does not compile.
 */
type Listener<
  Events extends EventEmitter.ValidEventTypes,
  Name extends EventEmitter.EventNames<Events>,
> = Events extends string | symbol
  ? (...args: any[]) => any
  : (...args: EventEmitter.ArgumentMap<Exclude<Events, string | symbol>>[Extract<Name, keyof Events>]) => any;

export interface Emitter<Events extends { error: (error: RaftError) => void }> {
  /**
   * Adds a listener. It may be async, but is not awaited, so its calls can overlap. If it throws or rejects,
   * `error` is emitted with the code `LISTENER_FAILED`.
   *
   * @group Subscribing
   */
  on<T extends EventEmitter.EventNames<Events>>(event: T, fn: Listener<Events, T>, context?: any): this;

  /**
   * Like `on`, but the listener is called only once.
   *
   * @group Subscribing
   */
  once<T extends EventEmitter.EventNames<Events>>(event: T, fn: Listener<Events, T>, context?: any): this;

  /**
   * Removes the listener `fn`. Without `fn`, removes all listeners of the event.
   *
   * @group Subscribing
   */
  off<T extends EventEmitter.EventNames<Events>>(
    event: T,
    fn?: Listener<Events, T>,
    context?: any,
    once?: boolean,
  ): this;

  /** An alias of `on`. */
  addListener<T extends EventEmitter.EventNames<Events>>(
    event: T,
    fn: Listener<Events, T>,
    context?: any,
  ): this;

  /** An alias of `off`. */
  removeListener<T extends EventEmitter.EventNames<Events>>(
    event: T,
    fn?: Listener<Events, T>,
    context?: any,
    once?: boolean,
  ): this;
}

// biome-ignore-end lint/suspicious/noExplicitAny: see above

/**
 * An emitter that isolates its listeners. If a listener throws or rejects, the other listeners still run, and
 * an `error` event reports the failure.
 */
// biome-ignore lint/suspicious/noUnsafeDeclarationMerging: eventemitter3 implements the interface's methods
export class Emitter<Events extends { error: (error: RaftError) => void }> extends EventEmitter<Events> {
  /**
   * Calls each listener with `this` set to the context it was registered with, or to the emitter. If a
   * listener fails, emits `error` with the code `LISTENER_FAILED`.
   */
  override emit<Name extends EventEmitter.EventNames<Events>>(
    name: Name,
    ...args: Parameters<EventEmitter.EventListener<Events, Name>>
  ): boolean {
    const registered = (this as unknown as Registrations)._events[name];
    if (registered === undefined) return false;
    // Iterate over a copy, because a listener may register another listener.
    for (const listener of Array.isArray(registered) ? [...registered] : [registered]) {
      if (listener.once)
        this.removeListener(name, listener.fn as EventEmitter.EventListener<Events, Name>, undefined, true);
      this.#call(name, listener, args);
    }
    return true;
  }

  #call(name: unknown, { fn, context }: Registration, args: readonly unknown[]): void {
    const onFailure = (cause: unknown): void => {
      // Do not report the failure of an `error` listener, because the report would call that listener again.
      if (name === 'error') return;
      const message = `${String(name)} listener failed: ${textOf(cause)}`;
      const error = new RaftError('LISTENER_FAILED', message, { cause });
      (this.emit as unknown as (name: 'error', error: RaftError) => boolean).call(this, 'error', error);
    };
    try {
      const result = fn.call(context, ...args) as { readonly then?: unknown } | null | undefined;
      if (typeof result?.then === 'function') result.then(undefined, onFailure);
    } catch (cause) {
      onFailure(cause);
    }
  }
}
