import { lchownSync, readdirSync, type Stats, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { MEMBERS_KEY } from '../core/registry/members.js';
import { recoverGroups } from '../host/recover-groups.js';
import { FileGroupStore, FileStore } from '../stores/file/file.js';
import { resolveStorePath } from '../stores/paths.js';
import { recoverCluster } from '../stores/recover.js';
import { bad, type Command } from './command.js';

export const recover: Command = {
  usage: 'recover IP PATH',
  summary: 'Recovers a cluster that lost its majority for good, from the store of one peer.',
  details: `IP is the name of that peer, and PATH the path of its FileStore or FileGroupStore. Stop the peer first. Do this on one peer
only, and make sure that none of the lost ones runs, or ever will with its old store: they could elect a leader of their own.

With a registry this peer is then the only member: start it, and add others by \`raftbeat members\`. Without one, start it together
with all that are to be members. Data that only the lost peers had is lost. A group that only they knew begins again, with fencing
tokens from 1. All other fencing tokens continue from the time of day in ms.

  --json            print JSON

Exit codes: 0: the store is recovered; 1: it is not; 2: the command was called wrongly.`,
  run: async (args) => {
    const options = { json: { type: 'boolean', default: false } } as const;
    const { values, positionals } = parseArgs({ args: [...args], options, allowPositionals: true });
    const [ip, given, more] = positionals;
    if (ip === undefined || given === undefined || more !== undefined)
      throw bad('recover: expected an ip, and the path of its store');
    const path = resolveStorePath(given);
    const hasGroups = statOf(path).isDirectory();
    const file = hasGroups ? new FileGroupStore(path).path : path;
    const owner = statOf(file);
    const recovered = hasGroups ? recoveredGroups(ip, path) : recoveredPeer(ip, path);
    const [text, result] = await recovered.finally(() => giveBack(file, owner));
    console.log(values.json ? JSON.stringify({ ip, ...result }) : `${ip} goes on ${text}`);
    return 0;
  },
};

type Recovered = readonly [text: string, result: object];

async function recoveredPeer(ip: string, path: string): Promise<Recovered> {
  const { state, base } = await recoverCluster(new FileStore(path), ip);
  const { term } = state;
  if (base === undefined) return [`from term ${term}`, { term, keys: null }];
  const keys = [...base.datums.keys()].filter((key) => key !== MEMBERS_KEY).length;
  return [`from term ${term}, alone, with ${keys} keys`, { term, keys }];
}

async function recoveredGroups(ip: string, path: string): Promise<Recovered> {
  const { size } = await recoverGroups(new FileGroupStore(path), ip);
  return [`with ${size} groups`, { groups: size }];
}

function statOf(path: string): Stats {
  try {
    return statSync(path);
  } catch (cause) {
    throw bad(`recover: ${(cause as Error).message}`);
  }
}

/** Gives files that root wrote back to the user of the service. It does not follow links, because that user may have created them. */
function giveBack(path: string, { uid, gid }: Stats): void {
  if (process.geteuid?.() !== 0) return;
  const own = (name: string): boolean => name === basename(path) || name.startsWith(`${basename(path)}.`);
  for (const name of readdirSync(dirname(path)).filter(own)) lchownSync(join(dirname(path), name), uid, gid);
}
