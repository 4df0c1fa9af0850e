import { Logger } from '@nestjs/common';
import { checkOption } from '../core/errors.ts';
import { fromEnv } from '../env/index.ts';
import { DISABLED_VARIABLE, isDisabled } from '../env/variables.ts';
import { RaftNode } from '../node/node.ts';
import type { Replica } from '../replicas/replica.ts';
import { hasMethods } from '../runtime/options/options.ts';
import { MemoryStore } from '../runtime/store/memory-store.ts';
import type { RaftbeatOptions, SharedOptions } from './options.ts';

/**
 * The injection token of the module's `RaftNode` or `Replica`. The elector starts after every startup hook,
 * so such a hook must not await a leader. If the module is switched off, it is a node that never starts.
 */
export const ELECTOR: symbol = Symbol.for('raftbeat.ELECTOR');

export type ModuleElector = RaftNode | Replica;

/** The module's options, and whether it is switched off. */
export interface Settings extends RaftbeatOptions {
  /** Why the module is switched off, or null if it is on. */
  readonly offReason: string | null;
}

export const LOG_CONTEXT = 'Raftbeat';

export function offReason({ enabled }: RaftbeatOptions): string | null {
  if (isDisabled(process.env)) return `${DISABLED_VARIABLE} is set`;
  if (enabled !== undefined) return enabled ? null : 'enabled is false';
  // NODE_ENV and JEST_WORKER_ID would not do, because real instances that a test starts inherit them.
  return 'describe' in globalThis
    ? 'a test runner has defined describe (enabled: true overrides this)'
    : null;
}

export async function createElector({
  elector = defaultElector,
  offReason,
}: Settings): Promise<ModuleElector> {
  const logger = new Logger(LOG_CONTEXT);
  if (offReason !== null) {
    logger.warn(
      `raftbeat is switched off, because ${offReason}. This process does not vote and runs no jobs`,
    );
    return new DisabledNode({ ip: 'disabled', store: new MemoryStore(), registry: true });
  }
  const created = await elector({ logger, stopOnSignals: true });
  checkOption(
    'RaftbeatModule: elector',
    hasMethods(created, 'start', 'stop', 'whileLeader'),
    'a function that returns a RaftNode or Replica',
  );
  return created;
}

function defaultElector(shared: SharedOptions): RaftNode {
  return fromEnv({ ...shared, registry: true });
}

/** A node that never becomes the leader. `elect()` calls `start()`, so it is not enough to leave a node stopped. */
class DisabledNode extends RaftNode {
  override async start(): Promise<void> {}
}
