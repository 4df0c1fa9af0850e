import { setTimeout as delay } from 'node:timers/promises';
import type { RaftError, RaftNode } from 'raftbeat';
import type { RegistryOperation } from 'raftbeat/testing';
import { type Journal, nowUs, type RegistryCall } from './records.ts';
import { FORGED_KEY } from './settings.ts';

const CLIENTS = 2;
const PAUSE_MS = 60;
/** Clients move to a new set of keys at this interval, which keeps each key's history short. */
const KEY_ROTATION_US = 4_000_000;
const KEYS = 3;
/** The number of recent key sets, including the current set, that a client may use. */
const MAX_PAST_ROTATIONS = 8;
/** Error codes that guarantee that nothing was written. */
const NO_EFFECT_CODES = new Set([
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
  const runClient = async (): Promise<never> => {
    for (;;) {
      await delay(Math.random() * PAUSE_MS);
      const call = randomCall(raft);
      const id = ++calls;
      journal.write({ is: 'call', id, call });
      const output = await outcome(raft, call);
      if (output !== undefined) journal.write({ is: 'return', id, output });
    }
  };
  for (let client = 0; client < CLIENTS; client++) void runClient();
}

function randomCall(raft: RaftNode): RegistryCall {
  if (Math.random() < 0.02) return { type: 'read', key: FORGED_KEY };
  const past = Math.random() < 0.1 ? Math.floor(Math.random() * MAX_PAST_ROTATIONS) : 0;
  const key = `${Math.floor(nowUs() / KEY_ROTATION_US) - past}-${Math.floor(Math.random() * KEYS)}`;
  const kind = Math.random();
  if (kind < 0.4) return { type: 'read', key };
  const condition = Math.random() < 0.3 ? { ifTimestamp: raft.getDatum(key)?.timestamp ?? 0 } : {};
  if (kind < 0.5) return { type: 'remove', key, ...condition };
  return { type: 'publish', key, value: `${raft.ip} ${process.pid} ${nowUs()}`, ...condition };
}

/** Makes a call and resolves with its output for the history, or with undefined if the outcome is unknown. */
async function outcome(raft: RaftNode, call: RegistryCall): Promise<RegistryOperation['output']> {
  try {
    return await execute(raft, call);
  } catch (error) {
    const { code } = error as RaftError;
    if (code === 'CONFLICT') return code;
    return call.type === 'read' || NO_EFFECT_CODES.has(code) ? 'FAILED' : undefined;
  }
}

async function execute(
  raft: RaftNode,
  { type, key, value, ifTimestamp }: RegistryCall,
): Promise<RegistryOperation['output']> {
  const options = ifTimestamp === undefined ? {} : { ifTimestamp };
  if (type === 'publish') return (await raft.publish(key, value, options)).timestamp;
  if (type === 'remove') return raft.remove(key, options);
  const datum = await raft.readDatum(key);
  return datum && { value: String(datum.value), timestamp: datum.timestamp };
}
