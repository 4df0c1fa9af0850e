import { readFileSync } from 'node:fs';
import type { Output, RaftCore, RaftRequest } from 'raftbeat';
import { expect, test } from 'vitest';
import { CoreWithDisk } from '../../support/core/core-with-disk.ts';
import { deliverReply, deliverRequest } from '../../support/core/delivery.ts';

/** The default election timeout in milliseconds. */
const L = 500;
const IPS = ['a', 'b', 'c'] as const;

/**
 * Traces an election among three cores that start at term 1. Each message and save takes 1 ms of virtual
 * time.
 */
function elect(untilMs: number): string {
  const lines: string[] = [];
  const dueNextMs: (() => void)[] = [];
  let now = 0;
  const log = ({ ip }: CoreWithDisk, text: string): void =>
    void lines.push(`${`${now}`.padStart(4)}  ${ip}  ${text}`);
  const nodes = IPS.map((ip) => new CoreWithDisk(ip, IPS, { term: 1, voteFor: null, promisedMs: L }, {}));
  for (const node of nodes) {
    node.core.peers.on('stateChange', ({ to, term }) => log(node, `is ${to} in term ${term}`));
    node.core.peers.on('makeLeader', ({ leader, term }) =>
      log(node, `emits makeLeader: ${leader.ip} leads in term ${term}`),
    );
  }
  const step = (node: CoreWithDisk, input: (core: RaftCore) => void): void => {
    input(node.core);
    runOutputs(node, node.core.takeOutputs());
  };
  /**
   * Runs the outputs in order, and then calls `done`. The outputs after a save wait until the save completes.
   */
  const runOutputs = (node: CoreWithDisk, [output, ...rest]: readonly Output[], done?: () => void): void => {
    if (output === undefined) done?.();
    else if (output.type === 'save') {
      log(node, `saves term ${output.state.term}, vote for ${output.state.voteFor ?? 'nobody'}`);
      dueNextMs.push(() => {
        step(node, () => node.completeSave(output, now));
        runOutputs(node, rest, done);
      });
    } else {
      if (output.type === 'send') send(node, output.to, output.request);
      runOutputs(node, rest, done);
    }
  };
  const send = (sender: CoreWithDisk, to: readonly string[], request: RaftRequest): void => {
    log(sender, `${asks(request)} ${to.join(' and ')}`);
    for (const node of nodes) if (to.includes(node.ip)) dueNextMs.push(() => receive(node, sender, request));
  };
  const receive = (node: CoreWithDisk, sender: CoreWithDisk, request: RaftRequest): void => {
    const reply = deliverRequest(node.core, request, now);
    runOutputs(node, node.core.takeOutputs(), () => {
      if ('granted' in reply)
        log(node, `${reply.granted ? 'grants' : 'denies'} the request from ${sender.ip}`);
      dueNextMs.push(() => step(sender, (core) => deliverReply(core, node.ip, request, reply, now)));
    });
  };
  for (; now <= untilMs; now++) {
    for (const act of dueNextMs.splice(0)) act();
    for (const node of nodes) if (node.core.nextDeadline() <= now) step(node, (core) => core.tick(now));
  }
  return lines.join('\n');
}

function asks(request: RaftRequest): string {
  if (request.type === 'vote')
    return request.preVote ? `requests term ${request.peer.term} pre-votes from` : 'requests votes from';
  return request.type === 'beat' ? 'sends a heartbeat to' : request.type;
}

test('an election matches the trace in src/core/README.md', () => {
  const guide = readFileSync(new URL('../../../src/core/README.md', import.meta.url), 'utf8');
  const log = elect(L + 110);
  expect(log).toBe(/```text\n([\s\S]*?)\n```/.exec(guide)?.[1]);
});
