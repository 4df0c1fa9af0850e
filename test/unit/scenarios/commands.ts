import type { Member, RaftRequest, RulesName } from 'raftbeat';
import { REGISTRY_LIMITS } from '../../../src/core/registry/limits.js';
import type { Stored } from '../../../src/runtime/store/store.js';
import { IN_USE, L, peer } from '../../support/core/cluster.js';
import { type Command, type Filter, fits, type Mail, ScenarioCluster } from './cluster.js';
import type { Setup } from './process.js';
import { REGISTRY_COMMANDS } from './registry-commands.js';
import { answerText, KINDS, stateText } from './text.js';

/** Interprets scenario commands. The first must be `peers`, which creates the cluster. */
export class Scenario {
  #world: ScenarioCluster | null = null;

  /** Null until the `peers` command has run. */
  get world(): ScenarioCluster | null {
    return this.#world;
  }

  /** Executes one command and returns its output. */
  run(line: string): readonly string[] {
    const [first = '', ...rest] = line.split(/\s+/);
    if (first === 'quietly') {
      this.run(rest.join(' '));
      return this.run('show');
    }
    if (first === 'peers') return this.#peers(rest);
    const command = COMMANDS[first];
    if (command === undefined) throw new Error(`no such command: ${line}`);
    const world = this.#world;
    if (world === null) throw new Error(`there are no peers yet: ${line}`);
    world.log.countsBeats = COUNTING.has(first);
    world.step(() => {});
    command(world, rest);
    world.step(() => {});
    return world.log.take();
  }

  #peers(words: readonly string[]): readonly string[] {
    const { setup, empty, down, disk } = readPeers(words);
    const world = new ScenarioCluster(setup);
    this.#world = world;
    for (const ip of world.ips) {
      if (!down.has(ip)) world.start(ip, empty.has(ip) || setup.joiners.has(ip) ? null : disk);
    }
    return world.log.take();
  }
}

/** Commands whose output summarizes routine heartbeats. */
const COUNTING: ReadonlySet<string> = new Set(['run', 'elect', 'stall', 'suspend']);

const COMMANDS: Readonly<Record<string, Command>> = {
  ...REGISTRY_COMMANDS,
  /** `run 100`: advances time by 100 ms, firing timers and delivering messages with 1 ms of latency. */
  run: (world, [ms]) => world.run(Number(ms)),
  /** `elect [a]`: runs until any node, or a, is the leader. */
  elect: (world, [ip]) => {
    const isDone = (): boolean => (ip === undefined ? world.leaders.length > 0 : world.leaders.includes(ip));
    world.run(10 * L, isDone);
    if (!isDone()) world.say('no leader is elected');
  },
  /** `timeout a`: fires only a's timers until it campaigns. Other timers and messages wait. */
  timeout: (world, [ip = '']) => {
    const process = world.process(ip);
    const { campaigns } = process;
    const waits = (): boolean => process.campaigns === campaigns && Number.isFinite(process.due);
    for (let rings = 0; rings < 100 && waits(); rings++) ring(world, ip);
    if (process.campaigns === campaigns) world.say(`${ip} never campaigns`);
  },
  /** `beat a`: advances to a's next timer and fires only that one. */
  beat: (world, [ip = '']) => ring(world, ip),
  /** `deliver [a->b] [vote] [answer] [newest]`: delivers the matching in-flight messages, or only the newest. */
  deliver: (world, words) => {
    for (const mail of underWay(world, words)) world.arrive(mail);
  },
  /** `settle`: delivers messages, without advancing time, until only held ones remain. */
  settle: (world) => {
    for (let next = arriving(world); next !== undefined; next = arriving(world)) world.arrive(next);
  },
  /** `drop [a->b] [vote] [answer]`: drops the matching in-flight messages. */
  drop: (world, words) => {
    for (const mail of underWay(world, words)) {
      world.say(`lost: ${mailText(mail)}`);
      world.mail = world.mail.filter((other) => other !== mail);
    }
  },
  /** `again [a->b] [vote] [answer]`: redelivers the last matching message. */
  again: (world, words) => {
    const mail = world.arrived.findLast((arrived) => fits(readFilter(words), arrived));
    if (mail === undefined) throw new Error(`nothing arrived: ${words.join(' ')}`);
    world.step(mail.deliver);
  },
  /** `hold a->b [vote] [answer]`: delays future matching messages until `deliver` or `drop`. */
  hold: (world, words) => {
    world.holds.push(readFilter(words));
  },
  /** `release`: stops holding new messages. Those already held stay held. */
  release: (world) => {
    world.holds.length = 0;
  },
  /** `cut a->b`: drops all future messages from a to b. */
  cut: (world, words) => {
    for (const line of words) world.cuts.add(line);
  },
  /** `isolate a`: partitions a from all other nodes. */
  isolate: (world, words) => {
    for (const ip of words) {
      for (const other of world.ips) {
        world.cuts.add(`${ip}->${other}`).add(`${other}->${ip}`);
      }
    }
  },
  /** `heal [a->b]`: restores one link, or all links. */
  heal: (world, words) => {
    if (words.length === 0) world.cuts.clear();
    for (const line of words) world.cuts.delete(line);
  },
  /** `stall a 600`: pauses a for 600 ms. On resuming, it handles messages before timers. */
  stall: (world, [ip = '', ms]) => stopped(world, ip, Number(ms), 0),
  /** `suspend a 600`: like `stall`, but also stops a's monotonic clock. */
  suspend: (world, [ip = '', ms]) => stopped(world, ip, Number(ms), Number(ms)),
  /** `wallclock a 600`: the wall clock of a jumps forward. */
  wallclock: (world, [ip = '', ms]) => world.process(ip).core.wallClockGained(Number(ms)),
  /** `kill a`: terminates a's process. */
  kill: (world, words) => {
    for (const ip of words) world.processes.delete(ip);
  },
  /** `start a`: starts a with an empty store. */
  start: (world, words) => {
    for (const ip of words) {
      world.say(`${ip} starts with an empty store`);
      world.start(ip, null);
    }
  },
  /** `restart a [wiped] [term 3] [vote b]`: restarts a, optionally modifying its store. */
  restart: (world, [ip = '', ...words]) => {
    const { stored } = world.process(ip);
    world.processes.delete(ip);
    const altered = alter(stored, words);
    const what =
      altered === null ? 'with an empty store' : `at t${altered.term} vote ${altered.voteFor ?? '-'}`;
    world.say(`${ip} starts ${what}`);
    world.start(ip, altered);
  },
  /** `transfer a [b]`: asks a to transfer leadership. */
  transfer: (world, [ip = '', to]) => {
    const process = world.process(ip);
    process.give(
      `is asked to hand over${to === undefined ? '' : ` to ${to}`}`,
      (core, now) => attempt(() => core.resign(now, to)),
      (outcome) => world.say(`${ip} ${outcome}`),
    );
  },
  /** `disk a stall|lag|go`: blocks a's saves until `go`. With `lag`, a still handles messages. */
  disk: (world, [ip = '', what]) => {
    const process = world.process(ip);
    process.isDiskStalled = what !== 'go';
    process.takesMail = what === 'lag';
    if (!process.isDiskStalled) world.step(() => process.pump());
  },
  /** `forge x->a beat t3 [L 2000] [by-transfer]`: injects a message from x to a. */
  forge: (world, [line = '', ...words]) => {
    const [from = '', to = ''] = line.split('->');
    const request = forged(from, words);
    const answered = (answer: Parameters<typeof answerText>[1]): void => {
      if (!world.processes.has(from)) world.say(`undelivered reply: ${answerText(request, answer)}`);
    };
    world.step(() => world.deliverTo(world.process(to), from, request, answered));
  },
  /** `show [a]`: prints each node's role, term, vote and leader. */
  show: (world, words) => {
    for (const process of world.processes.values()) {
      if (words.length > 0 && !words.includes(process.ip)) continue;
      const { core, now } = process;
      const leader = core.peers.leader === null ? 'no leader' : `leader ${core.peers.leader.ip}`;
      const rest = core.rejoining ? ', rejoining' : core.isLeader(now) ? ', leads' : '';
      world.say(`${process.ip}: ${stateText(core.peers.self)}, ${leader}${rest}`);
    }
  },
  /** `view a`: prints what a knows of the others. */
  view: (world, [ip = '']) => {
    for (const other of world.process(ip).core.peers.allPeers()) {
      if (other.ip !== ip) world.say(`${ip} knows ${other.ip}: ${stateText(other)}`);
    }
  },
  /** `mail`: prints the in-flight messages. */
  mail: (world) => {
    for (const mail of world.mail) world.say(`in flight: ${mailText(mail)}`);
  },
};

function ring(world: ScenarioCluster, ip: string): void {
  const process = world.process(ip);
  world.now = process.due;
  world.step(() => process.tick());
}

function underWay(world: ScenarioCluster, words: readonly string[]): readonly Mail[] {
  const filter = readFilter(words);
  const found = world.mail.filter((mail) => fits(filter, mail));
  if (found.length === 0) world.say(`nothing in flight: ${words.join(' ')}`);
  return words.includes('newest') ? found.slice(-1) : found;
}

/** The next message that is not held. */
function arriving(world: ScenarioCluster): Mail | undefined {
  return world.mail.find((mail) => Number.isFinite(mail.at));
}

function mailText({ from, to, text, isAnswer }: Mail): string {
  return `${from} -> ${to} ${text}${isAnswer ? '' : ' (request)'}`;
}

function stopped(world: ScenarioCluster, ip: string, ms: number, lagMs: number): void {
  const process = world.process(ip);
  process.isStalled = true;
  world.run(ms);
  process.lagMs += lagMs;
  world.step(() => {
    if (lagMs > 0) process.core.wallClockGained(lagMs);
    world.say(`${ip} resumes; isLeader() is ${process.core.isLeader(process.now)}`);
    process.wake();
    if (process.due <= world.now) process.tick();
  });
}

function attempt(act: () => string): string {
  try {
    return `transfers leadership to ${act()}`;
  } catch (error) {
    return `refuses: ${(error as { readonly code: string }).code}`;
  }
}

function alter(disk: Stored | null, words: readonly string[]): Stored | null {
  if (words.includes('wiped') || disk === null) return null;
  const term = after(words, 'term');
  const vote = after(words, 'vote');
  return {
    ...disk,
    ...(term === undefined ? {} : { term: Number(term) }),
    ...(vote === undefined ? {} : { voteFor: vote === '-' ? null : vote }),
  };
}

function after(words: readonly string[], name: string): string | undefined {
  return words.includes(name) ? words[words.indexOf(name) + 1] : undefined;
}

function forged(from: string, [kind, ...words]: readonly string[]): RaftRequest {
  const term = Number(words.find((word) => /^t\d+$/.test(word))?.slice(1));
  const byTransfer = words.includes('by-transfer') ? { transfer: true } : {};
  const promised = after(words, 'L');
  switch (kind) {
    case 'beat': {
      const beat = {
        type: kind,
        peer: peer(from, { state: 'LEADER', term, voteFor: from }),
        datums: [],
      } as const;
      return promised === undefined ? beat : { ...beat, leaderTimeoutMs: Number(promised) };
    }
    case 'vote':
      return { type: 'vote', peer: peer(from, { state: 'CANDIDATE', term, voteFor: from }), ...byTransfer };
    case 'pre-vote':
      return { type: 'vote', peer: peer(from, { term }), preVote: true, round: 1 };
    case 'transfer':
      return { type: 'transfer', peer: peer(from, { term }) };
    default:
      return { type: 'peer' };
  }
}

function readFilter(words: readonly string[]): Filter {
  const line = words.find((word) => word.includes('->'));
  const [from = '', to = ''] = line?.split('->') ?? [];
  const kind = words.find((word) => (KINDS as readonly string[]).includes(word));
  return {
    ...(from === '' ? {} : { from }),
    ...(to === '' ? {} : { to }),
    ...(kind === undefined ? {} : { kind }),
    ...(words.includes('answer') ? { isAnswer: true } : {}),
    ...(words.includes('request') ? { isAnswer: false } : {}),
  };
}

interface PeersCommand {
  readonly setup: Setup;
  readonly empty: ReadonlySet<string>;
  readonly down: ReadonlySet<string>;
  readonly disk: Stored;
}

/**
 * `peers a b c [observer d] [priority a=2] [L a=3000] [term 3] [empty a b] [down c] [rules nacos] [bootstrap] [strict]
 * [registry maxHistorySize=400] [joiner e]`: creates these peers. A joiner is added later, and knows no members.
 */
function readPeers(words: readonly string[]): PeersCommand {
  const lists = new Map<string, string[]>();
  let list: string[] = [];
  lists.set('voter', list);
  for (const word of words) {
    if (KEYWORDS.has(word)) {
      list = [];
      lists.set(word, list);
    } else list.push(word);
  }
  const listed = (name: string): readonly string[] => lists.get(name) ?? [];
  const priorities = readPairs(listed('priority'));
  const observers = new Set(listed('observer'));
  const members: Member[] = [...listed('voter'), ...observers].map((ip) => ({
    ip,
    priority: priorities.get(ip) ?? 1,
    observer: observers.has(ip),
  }));
  return {
    setup: {
      members,
      rules: (listed('rules')[0] ?? 'raftbeat') as RulesName,
      bootstrap: lists.has('bootstrap'),
      strict: lists.has('strict'),
      leaderTimeouts: readPairs(listed('L')),
      registry: lists.has('registry')
        ? { ...REGISTRY_LIMITS, ...Object.fromEntries(readPairs(listed('registry'))) }
        : undefined,
      joiners: new Set(listed('joiner')),
    },
    empty: new Set(listed('empty')),
    down: new Set(listed('down')),
    disk: { ...IN_USE, term: Number(listed('term')[0] ?? 0) },
  };
}

const KEYWORDS: ReadonlySet<string> = new Set([
  ...['observer', 'priority', 'L', 'term', 'empty', 'down', 'rules', 'bootstrap', 'strict'],
  ...['registry', 'joiner'],
]);

function readPairs(words: readonly string[]): ReadonlyMap<string, number> {
  return new Map(
    words.map((word) => {
      const [ip = '', value] = word.split('=');
      return [ip, Number(value)];
    }),
  );
}
