import { readFileSync } from 'node:fs';
import { type Output, RaftCore, RaftPeerSet, type RaftRequest } from 'raftbeat';
import { expect, test } from 'vitest';

const L = 500;
const IPS = ['a', 'b', 'c'] as const;

/** Traces an election among three cores that start at term 1. Each message and save takes 1 ms of virtual time. */
function elect(untilMs: number): string {
  const lines: string[] = [];
  const due: { readonly at: number; readonly act: () => void }[] = [];
  let now = 0;
  const say = (who: string, what: string): void =>
    void lines.push(`${`${now}`.padStart(4)}  ${who}  ${what}`);
  const later = (act: () => void): void => void due.push({ at: now + 1, act });
  const cores = new Map(
    IPS.map((ip) => {
      const peers = new RaftPeerSet({ local: ip, members: IPS });
      peers.on('stateChange', ({ to, term }) => say(ip, `is ${to} in term ${term}`));
      peers.on('makeLeader', ({ leader, term }) =>
        say(ip, `emits makeLeader: ${leader.ip} leads in term ${term}`),
      );
      const stored = { term: 1, voteFor: null, promisedMs: L };
      return [ip as string, new RaftCore({ peers, random: () => 0, stored })];
    }),
  );
  const step = (ip: string, input: (core: RaftCore) => void): void => {
    const core = cores.get(ip) as RaftCore;
    input(core);
    runOutputs(ip, core, core.takeOutputs());
  };
  /** Later outputs and the reply wait for a save to complete. */
  const runOutputs = (ip: string, core: RaftCore, outputs: readonly Output[], reply?: () => void): void => {
    const [output, ...rest] = outputs;
    if (output === undefined) {
      reply?.();
      return;
    }
    const go = (): void => runOutputs(ip, core, [...rest], reply);
    if (output.type === 'save') {
      const { term, voteFor } = output.state;
      say(ip, `saves term ${term}, vote for ${voteFor ?? 'nobody'}`);
      later(() => {
        step(ip, () => core.saved(output.state, now));
        go();
      });
      return;
    }
    if (output.type === 'send') for (const to of output.to) later(() => deliver(ip, to, output.request));
    if (output.type === 'send') say(ip, `${asks(output.request)} ${output.to.join(' and ')}`);
    go();
  };
  const deliver = (from: string, to: string, request: RaftRequest): void => {
    const core = cores.get(to) as RaftCore;
    if (request.type === 'vote') {
      const answer = core.receivedVote(request, now);
      runOutputs(to, core, core.takeOutputs(), () => {
        say(to, answer.granted ? `grants the request from ${from}` : `denies the request from ${from}`);
        later(() => step(from, (asker) => asker.receivedVoteReply(to, answer, now)));
      });
    } else if (request.type === 'beat') {
      const answer = core.receivedBeat(request, now);
      runOutputs(to, core, core.takeOutputs(), () =>
        later(() => step(from, (leader) => leader.receivedBeatReply(to, answer, now))),
      );
    }
  };
  for (; now <= untilMs; now++) {
    for (const { act } of due.splice(0).sort((a, b) => a.at - b.at)) act();
    for (const [ip, core] of cores) if (core.nextDeadline() <= now) step(ip, (it) => it.tick(now));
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
