// Observes a pool's `acquire` event through one shared listener.
import type { Client, Pool } from './driver.ts';

type Watchers = Set<(client: Client) => void>;

/** Marks our listener, which may have been added through another wrapper of the pool. */
const WATCHERS = Symbol('acquire watchers');

const watchersByPool = new WeakMap<Pool, Watchers>();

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
