// Observes a pool's `acquire` event through one shared listener.
import type { Client, Pool } from './driver.js';

type Watchers = Set<(client: Client) => void>;

/** Marks our listener, which another wrapper of the pool or another copy of raftbeat may have added. */
const WATCHERS = Symbol.for('raftbeat: acquire watchers');

const watchersByPool = new WeakMap<Pool, Watchers>();

/** Whether the application listens for the pool's `acquire` event. */
export function hasAcquireListener(pool: Pool): boolean {
  return pool.listenerCount('acquire') > (watchersOf(pool) === undefined ? 0 : 1);
}

/** Runs `task`, and meanwhile passes `watcher` every client that the pool hands out, to anyone. */
export async function watchingAcquires<T>(
  pool: Pool,
  watcher: (client: Client) => void,
  task: () => Promise<T>,
): Promise<T> {
  const watchers = watchersOf(pool) ?? listen(pool);
  watchers.add(watcher);
  try {
    return await task();
  } finally {
    watchers.delete(watcher);
  }
}

function watchersOf(pool: Pool): Watchers | undefined {
  const own = pool.listeners?.('acquire').find((listener) => WATCHERS in listener);
  return own === undefined ? watchersByPool.get(pool) : (own[WATCHERS] as Watchers);
}

/** The listener is never removed, because a wrapper of a pool may have no `off` method. */
function listen(pool: Pool): Watchers {
  const watchers: Watchers = new Set();
  const listener = (client: Client): void => {
    for (const watcher of watchers) watcher(client);
  };
  watchersByPool.set(pool, watchers);
  pool.on('acquire', Object.assign(listener, { [WATCHERS]: watchers }));
  return watchers;
}
