import { RaftError, shortText } from './errors.ts';
import { checkLease } from './leader.ts';
import { holdsLease } from './leadership.ts';
import { assertOwnVoteSaved, save, saveForReply } from './persistence.ts';
import type { Registry } from './registry/registry.ts';
import type { Core } from './state.ts';

// This file holds the steps that surround every input. Before an input, the node advances its clock and steps
// down if its lease has expired. After an input, the node saves its changes before any message or event
// reveals them.

/** Runs `act` as one input. */
export function runInput<T>(core: Core, now: number, act: () => T): T {
  beginInput(core, now);
  try {
    return act();
  } finally {
    endInput(core);
  }
}

/**
 * Runs `act` as one input that produces a reply or a rejection. The reply or rejection must not be sent until
 * all pending saves are complete.
 */
export function runRequest<T>(core: Core, now: number, act: () => T): T {
  try {
    return runInput(core, now, act);
  } finally {
    saveForReply(core);
  }
}

/**
 * Starts an input. A leader with an expired lease steps down first, so that it never replies as the leader.
 */
function beginInput(core: Core, now: number): void {
  advance(core, now);
  core.peers.hold();
  checkLease(core);
}

/** Advances the clock, and starts the timers on the first input. */
export function advance(core: Core, now: number): void {
  if (!Number.isFinite(now)) throw invalidTime(now);
  const isFirst = core.state.now === -Infinity;
  // Time never goes backwards, even if the caller's clock does.
  core.state.now = Math.max(core.state.now, now);
  if (isFirst) core.elections.start(core);
}

/** Queues a save of the changed state, and then emits the events. */
function endInput(core: Core): void {
  if (core.registry === null) save(core);
  else saveData(core, core.registry);
  if (core.peers.isProtocolLeader) assertOwnVoteSaved(core);
  core.peers.release();
}

function saveData(core: Core, registry: Registry): void {
  if (!core.peers.isProtocolLeader) registry.follow();
  else if (holdsLease(core, core.state.now)) registry.answerReads(core.state.lease.majoritySentAt);
  save(core);
  for (const output of registry.takeAfterSave()) core.peers.output(output);
}

/**
 * Creates the error for an invalid `now`. A driver with a broken clock must stop, so the code is `INTERNAL`:
 * drivers treat every other code as a rejected request.
 */
export function invalidTime(now: unknown): RaftError {
  const message = `now must be the current time in milliseconds, such as performance.now(), got ${shortText(now)}`;
  return new RaftError('INTERNAL', message);
}
