import type { Beat, BeatReply, Membership } from 'raftbeat';
import type { Draft } from '../../../src/core/messages.ts';
import { resolveTiming } from '../../../src/core/timing.ts';
import { decodeBeatReply, decodeRequest } from '../../../src/wire/decode.ts';
import { acknowledgement, follower, leader, membersOf, READY_AT, snapshot, started } from './cores.ts';
import type { Case } from './rounds.ts';

/** The clock advance per call. */
const STEP_MS = 0.125;
const HEARTBEAT_MS = 100.125;

/** Returns one case for each core input that occurs in a stable cluster of `count` members. */
export function inputs(count: number): readonly [beat: Case, vote: Case, ...Case[]] {
  const members = membersOf(count);
  return [beats(members), votes(members), acknowledgements(members), beatTicks(members), idleTicks(members)];
}

/** Returns the cases that do not depend on the cluster size. */
export function others(): readonly Case[] {
  const beat = JSON.parse(JSON.stringify({ type: 'beat', ...beatOf(membersOf(3)) }));
  const text = JSON.stringify(beat);
  const reply = JSON.parse(JSON.stringify(acknowledgement(membersOf(3).ips[1] as string, READY_AT)));
  return [
    leads(),
    { name: 'decode heartbeat', run: repeat(() => decodeRequest(beat)) },
    { name: 'parse and decode heartbeat', run: repeat(() => decodeRequest(JSON.parse(text))) },
    { name: 'decode heartbeat reply', run: repeat(() => decodeBeatReply(reply)) },
  ];
}

function beatOf(members: Membership): Beat {
  const peer = snapshot(members.ips[1] as string, 'LEADER');
  return { peer, datums: [], leaderTimeoutMs: 500, sentAt: READY_AT };
}

function beats(members: Membership): Case {
  const core = follower(members);
  const beat = beatOf(members);
  let now = READY_AT;
  const run = (times: number): void => {
    for (let i = 0; i < times; i++) {
      now += STEP_MS;
      core.receivedBeat(beat, now);
    }
  };
  return { name: 'receivedBeat', run };
}

/** Repeats a vote request that is granted every time. */
function votes(members: Membership): Case {
  const candidate = members.ips[1] as string;
  const core = started(members, candidate);
  const vote = { peer: snapshot(candidate, 'CANDIDATE'), revision: { term: 0, seq: 0 } };
  let now = READY_AT;
  if (!core.receivedVote(vote, now).granted) throw new Error('the vote is not granted');
  const run = (times: number): void => {
    for (let i = 0; i < times; i++) {
      now += STEP_MS;
      core.receivedVote(vote, now);
    }
  };
  return { name: 'receivedVote', run };
}

/** Measures how fast a leader handles heartbeat acknowledgements, which arrive from each follower in turn. */
function acknowledgements(members: Membership): Case {
  const core = leader(members);
  const replies = members.ips.slice(1).map((ip): Draft<BeatReply> => acknowledgement(ip, READY_AT));
  let now = READY_AT;
  let turn = 0;
  const run = (times: number): void => {
    for (let i = 0; i < times; i++) {
      const reply = replies[turn] as Draft<BeatReply>;
      turn = turn + 1 === replies.length ? 0 : turn + 1;
      now += STEP_MS;
      reply.sentAt = now;
      core.receivedBeatReply(reply.ip, reply, now);
    }
  };
  return { name: 'receivedBeatReply', run };
}

/**
 * Measures calls of `tick`, each of which sends a heartbeat. The lease is long enough not to expire during a
 * measurement.
 */
function beatTicks(members: Membership): Case {
  const timing = resolveTiming({
    heartbeatMs: HEARTBEAT_MS,
    leaderTimeoutMs: READY_AT / 2,
    requestTimeoutMs: 50,
  });
  const core = leader(members, timing);
  let now = READY_AT;
  const prepare = (): void => {
    for (const ip of members.ips.slice(1)) core.receivedBeatReply(ip, acknowledgement(ip, now), now);
  };
  const run = (times: number): void => {
    for (let i = 0; i < times; i++) {
      now += HEARTBEAT_MS;
      core.tick(now);
      core.takeOutputs();
    }
    if (!core.isLeader(now)) throw new Error('leadership lost');
  };
  return { name: 'leader tick, heartbeat due', prepare, run };
}

function idleTicks(members: Membership): Case {
  const core = follower(members);
  const run = (times: number): void => {
    for (let i = 0; i < times; i++) core.tick(READY_AT);
  };
  return { name: 'follower tick, nothing due', run };
}

function leads(): Case {
  const core = leader(membersOf(3));
  const run = (times: number): void => {
    let count = 0;
    for (let i = 0; i < times; i++) if (core.isLeader(READY_AT + (i & 1))) count++;
    if (count < times) throw new Error('leadership lost');
  };
  return { name: 'isLeader', run };
}

function repeat(call: () => unknown): (times: number) => void {
  return (times) => {
    for (let i = 0; i < times; i++) call();
  };
}
