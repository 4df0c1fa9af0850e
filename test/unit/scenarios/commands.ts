import type { Member, RaftRequest, RulesName } from 'raftbeat';
import { REGISTRY_LIMITS } from '../../../src/core/registry/limits.ts';
import type { Stored } from '../../../src/runtime/store/store.ts';
import { IN_USE, L, peer } from '../../support/core/cluster.ts';
import { type Command, type Filter, fits, type Mail, ScenarioCluster } from './cluster.ts';
import type { Setup } from './process.ts';
import { REGISTRY_COMMANDS } from './registry-commands.ts';
import { answerText, KINDS, stateText } from './text.ts';

/** Interprets scenario commands. The first must be `peers`, which creates the cluster. */
export class Scenario {
  #cluster: ScenarioCluster | null = null;

  /** The scenario's cluster, or null until the `peers` command has run. */
  get world(): ScenarioCluster | null {
    return this.#cluster;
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
    const cluster = this.#cluster;
    if (cluster === null) throw new Error(`there are no peers yet: ${line}`);
    cluster.log.countsBeats = COUNTING.has(first);
    cluster.step(() => {});
    command(cluster, rest);
    cluster.step(() => {});
    return cluster.log.take();
  }

  #peers(words: readonly string[]): readonly string[] {
    const { setup, empty, down, disk } = readPeers(words);
    const cluster = new ScenarioCluster(setup);
    this.#cluster = cluster;
    for (const ip of cluster.ips) {
      if (!down.has(ip)) cluster.start(ip, empty.has(ip) || setup.joiners.has(ip) ? null : disk);
    }
    return cluster.log.take();
  }
}

/** Commands whose output summarizes routine heartbeats. */
const COUNTING: ReadonlySet<string> = new Set(['run', 'elect', 'stall', 'suspend']);

const COMMANDS: Readonly<Record<string, Command>> = {
  ...REGISTRY_COMMANDS,
  /** `run 100`: advances time by 100 ms, firing timers and delivering messages with 1 ms of latency. */
  run: (cluster, [ms]) => cluster.run(Number(ms)),
  /** `elect [a]`: runs until there is a leader. If a node is named, runs until that node is the leader. */
  elect: (cluster, [ip]) => {
    const isDone = (): boolean =>
      ip === undefined ? cluster.leaders.length > 0 : cluster.leaders.includes(ip);
    cluster.run(10 * L, isDone);
    if (!isDone()) cluster.say('no leader is elected');
  },
  /**
   * `timeout a`: fires only the timers of node `a`, until that node campaigns. Other timers and messages
   * wait.
   */
  timeout: (cluster, [ip = '']) => {
    const process = cluster.process(ip);
    const { campaigns } = process;
    const waits = (): boolean => process.campaigns === campaigns && Number.isFinite(process.due);
    for (let rings = 0; rings < 100 && waits(); rings++) ring(cluster, ip);
    if (process.campaigns === campaigns) cluster.say(`${ip} never campaigns`);
  },
  /** `beat a`: advances time to the next timer of node `a`, and fires only that timer. */
  beat: (cluster, [ip = '']) => ring(cluster, ip),
  /**
   * `deliver [a->b] [vote] [answer] [newest]`: delivers the matching in-flight messages, or only the newest.
   */
  deliver: (cluster, words) => {
    for (const mail of inFlight(cluster, words)) cluster.arrive(mail);
  },
  /**
   * `settle`: delivers messages, without advancing time, until only the messages delayed by `hold` remain.
   */
  settle: (cluster) => {
    for (let next = arriving(cluster); next !== undefined; next = arriving(cluster)) cluster.arrive(next);
  },
  /** `drop [a->b] [vote] [answer]`: drops the matching in-flight messages. */
  drop: (cluster, words) => {
    for (const mail of inFlight(cluster, words)) {
      cluster.say(`lost: ${mailText(mail)}`);
      cluster.mail = cluster.mail.filter((other) => other !== mail);
    }
  },
  /** `again [a->b] [vote] [answer]`: redelivers the last matching message. */
  again: (cluster, words) => {
    const mail = cluster.arrived.findLast((arrived) => fits(readFilter(words), arrived));
    if (mail === undefined) throw new Error(`nothing arrived: ${words.join(' ')}`);
    cluster.step(mail.deliver);
  },
  /** `hold a->b [vote] [answer]`: delays future matching messages until `deliver` or `drop`. */
  hold: (cluster, words) => {
    cluster.holds.push(readFilter(words));
  },
  /** `release`: stops holding new messages. Messages that are already held stay held. */
  release: (cluster) => {
    cluster.holds.length = 0;
  },
  /** `cut a->b`: drops all future messages from node `a` to node `b`. */
  cut: (cluster, words) => {
    for (const line of words) cluster.cuts.add(line);
  },
  /** `isolate a`: partitions node `a` from all other nodes. */
  isolate: (cluster, words) => {
    for (const ip of words) {
      for (const other of cluster.ips) {
        cluster.cuts.add(`${ip}->${other}`).add(`${other}->${ip}`);
      }
    }
  },
  /** `heal [a->b]`: restores one link, or all links. */
  heal: (cluster, words) => {
    if (words.length === 0) cluster.cuts.clear();
    for (const line of words) cluster.cuts.delete(line);
  },
  /** `stall a 600`: pauses node `a` for 600 ms. On resuming, the node handles messages before timers. */
  stall: (cluster, [ip = '', ms]) => pause(cluster, ip, Number(ms), 0),
  /** `suspend a 600`: like `stall`, but also stops the monotonic clock of node `a`. */
  suspend: (cluster, [ip = '', ms]) => pause(cluster, ip, Number(ms), Number(ms)),
  /** `wallclock a 600`: moves the wall clock of node `a` forward by 600 ms. */
  wallclock: (cluster, [ip = '', ms]) => cluster.process(ip).core.wallClockGained(Number(ms)),
  /** `kill a`: terminates the process of node `a`. */
  kill: (cluster, words) => {
    for (const ip of words) cluster.processes.delete(ip);
  },
  /** `start a`: starts node `a` with an empty store. */
  start: (cluster, words) => {
    for (const ip of words) {
      cluster.say(`${ip} starts with an empty store`);
      cluster.start(ip, null);
    }
  },
  /** `restart a [wiped] [term 3] [vote b]`: restarts node `a`, optionally modifying its store. */
  restart: (cluster, [ip = '', ...words]) => {
    const { stored } = cluster.process(ip);
    cluster.processes.delete(ip);
    const altered = alter(stored, words);
    const what =
      altered === null ? 'with an empty store' : `at t${altered.term} vote ${altered.voteFor ?? '-'}`;
    cluster.say(`${ip} starts ${what}`);
    cluster.start(ip, altered);
  },
  /** `transfer a [b]`: asks node `a` to transfer leadership. */
  transfer: (cluster, [ip = '', to]) => {
    const process = cluster.process(ip);
    process.give(
      `is asked to hand over${to === undefined ? '' : ` to ${to}`}`,
      (core, now) => attempt(() => core.resign(now, to)),
      (outcome) => cluster.say(`${ip} ${outcome}`),
    );
  },
  /**
   * `disk a stall|lag|go`: `stall` and `lag` block the saves of node `a`, and `go` unblocks them. With `lag`,
   * the node still handles messages while its saves are blocked.
   */
  disk: (cluster, [ip = '', what]) => {
    const process = cluster.process(ip);
    process.isDiskStalled = what !== 'go';
    process.takesMail = what === 'lag';
    if (!process.isDiskStalled) cluster.step(() => process.pump());
  },
  /** `forge x->a beat t3 [L 2000] [by-transfer]`: injects a message from node `x` to node `a`. */
  forge: (cluster, [line = '', ...words]) => {
    const [from = '', to = ''] = line.split('->');
    const request = forged(from, words);
    const answered = (answer: Parameters<typeof answerText>[1]): void => {
      if (!cluster.processes.has(from)) cluster.say(`undelivered reply: ${answerText(request, answer)}`);
    };
    cluster.step(() => cluster.deliverTo(cluster.process(to), from, request, answered));
  },
  /** `show [a]`: prints each node's role, term, vote and leader. */
  show: (cluster, words) => {
    for (const process of cluster.processes.values()) {
      if (words.length > 0 && !words.includes(process.ip)) continue;
      const { core, now } = process;
      const leader = core.peers.leader === null ? 'no leader' : `leader ${core.peers.leader.ip}`;
      const rest = core.rejoining ? ', rejoining' : core.isLeader(now) ? ', leads' : '';
      cluster.say(`${process.ip}: ${stateText(core.peers.self)}, ${leader}${rest}`);
    }
  },
  /** `view a`: prints the state that node `a` has recorded for each peer. */
  view: (cluster, [ip = '']) => {
    for (const other of cluster.process(ip).core.peers.allPeers()) {
      if (other.ip !== ip) cluster.say(`${ip} knows ${other.ip}: ${stateText(other)}`);
    }
  },
  /** `mail`: prints the in-flight messages. */
  mail: (cluster) => {
    for (const mail of cluster.mail) cluster.say(`in flight: ${mailText(mail)}`);
  },
};

function ring(cluster: ScenarioCluster, ip: string): void {
  const process = cluster.process(ip);
  cluster.now = process.due;
  cluster.step(() => process.tick());
}

function inFlight(cluster: ScenarioCluster, words: readonly string[]): readonly Mail[] {
  const filter = readFilter(words);
  const found = cluster.mail.filter((mail) => fits(filter, mail));
  if (found.length === 0) cluster.say(`nothing in flight: ${words.join(' ')}`);
  return words.includes('newest') ? found.slice(-1) : found;
}

/** Returns the next message that the `hold` command has not delayed. */
function arriving(cluster: ScenarioCluster): Mail | undefined {
  return cluster.mail.find((mail) => Number.isFinite(mail.at));
}

function mailText({ from, to, text, isAnswer }: Mail): string {
  return `${from} -> ${to} ${text}${isAnswer ? '' : ' (request)'}`;
}

function pause(cluster: ScenarioCluster, ip: string, ms: number, lagMs: number): void {
  const process = cluster.process(ip);
  process.isStalled = true;
  cluster.run(ms);
  process.lagMs += lagMs;
  cluster.step(() => {
    if (lagMs > 0) process.core.wallClockGained(lagMs);
    cluster.say(`${ip} resumes; isLeader() is ${process.core.isLeader(process.now)}`);
    process.wake();
    if (process.due <= cluster.now) process.tick();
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
 * `peers a b c [observer d] [priority a=2] [L a=3000] [term 3] [empty a b] [down c] [rules nacos] [bootstrap]
 * [strict] [registry maxHistorySize=400] [joiner e]`: creates the cluster. A joiner starts without a member
 * list, and the scenario adds it later.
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
