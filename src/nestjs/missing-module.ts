// Without `RaftbeatModule`, nothing searches for the decorators, so every job would stop in silence.
import { Logger } from '@nestjs/common';
import { LOG_CONTEXT, offReason } from './elector.ts';

const GRACE_MS = 10_000;

/** A registered symbol, because a library of the application may load another copy of this package. */
const HAS_MODULE = Symbol.for('raftbeat: has NestJS module');

let isWatching = false;

export function noteModule(): void {
  Reflect.set(globalThis, HAS_MODULE, true);
}

/** Warns once if the module has not been registered soon after the first job was decorated. */
export function expectModule(): void {
  if (isWatching || offReason({}) !== null) return;
  isWatching = true;
  setTimeout(() => {
    if (HAS_MODULE in globalThis) return;
    new Logger(LOG_CONTEXT).warn(
      'no @LeaderCron, @LeaderInterval or @WhileLeader method runs in this process. Add RaftbeatModule.forRoot() to the imports of the root module',
    );
  }, GRACE_MS).unref();
}
