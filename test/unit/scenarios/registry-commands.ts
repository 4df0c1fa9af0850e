import { RaftError } from 'raftbeat';
import type { AnswerOutput } from '../../../src/core/outputs.ts';
import type { MemberChange } from '../../../src/core/registry/members.ts';
import type { ForwardedWrite } from '../../../src/core/registry/messages.ts';
import { catchRejection } from '../../support/core/delivery.ts';
import type { Command, ScenarioCluster } from './cluster.ts';
import { heldText, resultText, writeText } from './data-text.ts';
import type { Process } from './process.ts';

/** The commands for a registry (protocol, section 4). */
export const REGISTRY_COMMANDS: Readonly<Record<string, Command>> = {
  /**
   * `publish a k v [if 3]`: writes the key `k` through node `a`, which forwards the write if it is a
   * follower.
   */
  publish: (cluster, [ip = '', key = '', value, ...words]) => {
    write(cluster, ip, { key, value: JSON.stringify(value), ...condition(words) });
  },
  /** `remove a k [if 3]`: removes the key `k` through node `a`. */
  remove: (cluster, [ip = '', key = '', ...words]) =>
    write(cluster, ip, { key, value: null, ...condition(words) }),
  /** `read a k`: performs a linearizable read on node `a`, which must be the leader. */
  read: (cluster, [ip = '', key = '']) => {
    const process = cluster.process(ip);
    const id = process.newCall(tell(cluster, process, `read ${key}`));
    give(cluster, process, `read ${key}`, (core, now) => core.read(id, key, now));
  },
  /** `member a add|promote|remove d`: changes the membership through node `a`, which must be the leader. */
  member: (cluster, [ip = '', action, other = '']) => {
    const process = cluster.process(ip);
    const what = `${action} ${other}`;
    const id = process.newCall(tell(cluster, process, what));
    const { term } = process.core.peers.self;
    const change = action === 'add' ? addition(cluster, other) : ({ action, ip: other } as MemberChange);
    give(cluster, process, what, (core, now) => core.changeMembers({ id, change, term }, now));
  },
  /** `data [a]`: prints the data of each peer. */
  data: (cluster, words) => {
    for (const { ip, core } of cluster.processes.values()) {
      if (words.length > 0 && !words.includes(ip)) continue;
      cluster.say(`${ip}: ${core.datums === null ? 'no registry' : heldText(core.datums)}`);
    }
  },
};

type WriteWords = Omit<ForwardedWrite, 'number'>;

function write(cluster: ScenarioCluster, ip: string, asked: WriteWords): void {
  const process = cluster.process(ip);
  const { self, leader } = process.core.peers;
  const what = writeText(asked);
  if (self.state !== 'LEADER' && leader !== null && leader.ip !== ip) {
    const writes = [{ number: process.nextNumber(), ...asked }];
    cluster.send(process, [leader.ip], {
      type: 'writes',
      process: process.number,
      term: leader.term,
      writes,
    });
    return;
  }
  const id = process.newCall(tell(cluster, process, what));
  give(cluster, process, what, (core, now) => core.write([{ ...asked, id }], now));
}

function tell(
  cluster: ScenarioCluster,
  { ip }: Process,
  what: string,
): (result: AnswerOutput['result']) => void {
  return (result) => cluster.say(`${ip} completes ${what}: ${resultText(result)}`);
}

/** Calls the core and logs any rejection. */
function give(
  cluster: ScenarioCluster,
  process: Process,
  what: string,
  input: Parameters<Process['give']>[1],
): void {
  process.give(
    `is asked: ${what}`,
    (core, now) => catchRejection(() => input(core, now)),
    (outcome) => {
      if (outcome instanceof RaftError) tell(cluster, process, what)(outcome);
    },
  );
}

/** Builds an `add` change, including the joining node's store id if it has one. */
function addition(cluster: ScenarioCluster, ip: string): MemberChange {
  const { learner, rejoinId } = cluster.process(ip).core.getPeer(cluster.now);
  const id = learner ?? rejoinId;
  return id === undefined ? { action: 'add', ip } : { action: 'add', ip, learner: id };
}

function condition([word, timestamp]: readonly string[]): { readonly ifTimestamp?: number } {
  return word === 'if' ? { ifTimestamp: Number(timestamp) } : {};
}
