import { type Stats, statSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { MEMBERS_KEY } from '../core/registry/members.ts';
import { recoverGroups } from '../host/recover-groups.ts';
import { FileGroupStore, FileStore } from '../stores/file/file.ts';
import { resolveStorePath } from '../stores/paths.ts';
import { recoverCluster } from '../stores/recover.ts';
import { type Command, usageError } from './command.ts';

export const recover: Command = {
  usage: 'recover ID PATH',
  summary: "Recovers a cluster that has permanently lost its quorum, using one surviving node's store.",
  details: `ID is the surviving node's id. PATH is the path of its FileStore or FileGroupStore. Stop the node first.

Run this on one node only. The lost nodes must be stopped and must never restart with their old stores: they could
elect their own leader (split brain).

With a registry, the recovered node becomes the only member, with a priority of at least 1. Start it, start the other
nodes with empty stores, and add them with \`raftbeat members\`.
Without a registry, start it together with all the new members.

Data held only by the lost nodes cannot be recovered, including the results of scheduled runs that they had yet to
record. The surviving node keeps its own. Fencing tokens continue from the current Unix time in milliseconds, except in
groups unknown to this node, where they restart at 1.

  --json            print JSON

Exit codes: 0: the store was recovered; 1: recovery failed; 2: usage error.`,
  run: async (args) => {
    const options = { json: { type: 'boolean', default: false } } as const;
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true });
    const [ip, given, more] = positionals;
    if (ip === undefined || given === undefined || more !== undefined)
      throw usageError('recover: expected a node id and the path of its store');
    const path = resolveStorePath(given);
    const hasGroups = statOf(path).isDirectory();
    const [text, result] = await (hasGroups ? recoverGroupStore(ip, path) : recoverNodeStore(ip, path));
    console.log(values.json ? JSON.stringify({ ip, ...result }) : `recovered ${ip} ${text}`);
    return 0;
  },
};

type Recovered = readonly [text: string, result: object];

async function recoverNodeStore(ip: string, path: string): Promise<Recovered> {
  const { state, base } = await recoverCluster(new FileStore(path), ip);
  const { term } = state;
  if (base === undefined) return [`at term ${term}`, { term, keys: null }];
  const keys = [...base.datums.keys()].filter((key) => key !== MEMBERS_KEY).length;
  return [`at term ${term} as the only member, with ${keys} keys`, { term, keys }];
}

async function recoverGroupStore(ip: string, path: string): Promise<Recovered> {
  const store = new FileGroupStore(path);
  // Opening the store would create its log in any directory.
  statOf(store.path);
  const { size } = await recoverGroups(store, ip);
  return [`with ${size} groups`, { groups: size }];
}

function statOf(path: string): Stats {
  try {
    return statSync(path);
  } catch (cause) {
    throw usageError(`recover: ${(cause as Error).message}`);
  }
}
