/** The action of an event. If it returns a promise, the event lasts until the promise settles. */
export type Work = () => Promise<void> | undefined | void;

interface Event {
  readonly at: number;
  readonly run: Work;
}

/** An event queue on virtual time. Simultaneous events run in the order in which they were scheduled. */
export class Scheduler {
  /** The true time in ms. Nodes see only their own clocks. */
  now = 0;
  /** The pending events, latest first. Most new events are due soon, so inserting one moves few elements. */
  readonly #events: Event[] = [];

  at(at: number, run: Work): void {
    const event = { at: Math.max(at, this.now), run };
    const events = this.#events;
    let low = 0;
    for (let high = events.length; low < high;) {
      const middle = (low + high) >> 1;
      if ((events[middle] as Event).at > event.at) low = middle + 1;
      else high = middle;
    }
    events.splice(low, 0, event);
  }

  after(ms: number, run: Work): void {
    this.at(this.now + ms, run);
  }

  get next(): number {
    return this.#events.at(-1)?.at ?? Infinity;
  }

  take(): Work {
    const { at, run } = this.#events.pop() as Event;
    this.now = at;
    return run;
  }
}

type Defer = (run: () => void) => unknown;

interface Channel {
  readonly port1: { onmessage: (() => void) | null };
  readonly port2: { postMessage(message: null): void };
}

interface Platform {
  readonly setImmediate?: Defer;
  readonly MessageChannel?: new () => Channel;
  readonly process?: { readonly nextTick?: Defer };
}

const { setImmediate: immediate, process: nodeProcess, MessageChannel } = globalThis as unknown as Platform;

const deferTask: Defer = immediate ?? deferByMessage() ?? ((run) => void setTimeout(run, 0));

/**
 * Defers through a `MessageChannel`, because browsers clamp nested timers to 4 ms but do not delay messages.
 */
function deferByMessage(): Defer | null {
  if (MessageChannel === undefined) return null;
  const { port1, port2 } = new MessageChannel();
  const waiting: (() => void)[] = [];
  port1.onmessage = () => waiting.shift()?.();
  return (run) => {
    waiting.push(run);
    port2.postMessage(null);
  };
}

/**
 * Defers a callback until the microtask queue is empty. When called from a microtask, `nextTick` achieves
 * this without waiting for the next iteration of the event loop.
 */
const deferTick: Defer = nodeProcess?.nextTick ?? deferTask;

/** Resolves when the microtask queue is empty. Must be called from a microtask, such as after an `await`. */
export function settle(): Promise<void> {
  return new Promise((resolve) => void deferTick(resolve));
}

/** Yields to the real event loop, which lets the runtime report unhandled rejections. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => void deferTask(resolve));
}
