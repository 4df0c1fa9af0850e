import { setTimeout as delay } from 'node:timers/promises';
import type { RaftError, RaftNode } from 'raftbeat';
import type { RegistryOperation } from 'raftbeat/testing';
import { type Called, type Journal, nowUs } from './records.js';
import { FORGED_KEY } from './settings.js';

const CLIENTS = 2;
const PAUSE_MS = 60;
/** Clients move to a new set of keys after each era, which keeps each key's history short. */
const ERA_US = 4_000_000;
const KEYS = 3;
/** How many eras back a client may look. */
const PAST = 8;
/** Error codes that guarantee that nothing was written. */
const HARMLESS = new Set([
  'NO_LEADER',
  'NOT_LEADER',
  'BUSY',
  'TOO_LARGE',
  'BAD_REQUEST',
  'NOT_RUNNING',
  'UNSUPPORTED',
]);

/** Makes random registry calls, and logs each one before it starts and after it returns. */
export function useRegistry(raft: RaftNode, journal: Journal): void {
  let calls = 0;
  const live = async (): Promise<never> => {
    for (;;) {
      await delay(Math.random() * PAUSE_MS);
      const call = anyCall(raft);
      const id = ++calls;
      journal.write({ is: 'call', id, call });
      const output = await outcome(raft, call);
      if (output !== undefined) journal.write({ is: 'return', id, output });
    }
  };
  for (let client = 0; client < CLIENTS; client++) void live();
}

function anyCall(raft: RaftNode): Called {
  if (Math.random() < 0.02) return { type: 'read', key: FORGED_KEY };
  const past = Math.random() < 0.1 ? Math.floor(Math.random() * PAST) : 0;
  const key = `${Math.floor(nowUs() / ERA_US) - past}-${Math.floor(Math.random() * KEYS)}`;
  const kind = Math.random();
  if (kind < 0.4) return { type: 'read', key };
  const condition = Math.random() < 0.3 ? { ifTimestamp: raft.getDatum(key)?.timestamp ?? 0 } : {};
  if (kind < 0.5) return { type: 'remove', key, ...condition };
  return { type: 'publish', key, value: `${raft.ip} ${process.pid} ${nowUs()}`, ...condition };
}

/** Resolves with undefined if the outcome is unknown. */
async function outcome(raft: RaftNode, call: Called): Promise<RegistryOperation['output']> {
  try {
    return await answer(raft, call);
  } catch (error) {
    const { code } = error as RaftError;
    if (code === 'CONFLICT') return code;
    return call.type === 'read' || HARMLESS.has(code) ? 'FAILED' : undefined;
  }
}

async function answer(
  raft: RaftNode,
  { type, key, value, ifTimestamp }: Called,
): Promise<RegistryOperation['output']> {
  const options = ifTimestamp === undefined ? {} : { ifTimestamp };
  if (type === 'publish') return (await raft.publish(key, value, options)).timestamp;
  if (type === 'remove') return raft.remove(key, options);
  const datum = await raft.readDatum(key);
  return datum && { value: String(datum.value), timestamp: datum.timestamp };
}
