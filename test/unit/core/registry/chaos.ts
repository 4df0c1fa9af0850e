import { RaftError } from 'raftbeat';
import type { RegistryOperation } from 'raftbeat/testing';
import type { Base } from '../../../../src/core/registry/datum.ts';
import { REGISTRY_LIMITS } from '../../../../src/core/registry/limits.ts';
import { CoreCluster, type CoreNode, L } from '../../../support/core/cluster.ts';
import type { Result } from '../../../support/core/core-with-disk.ts';

/** Small limits, so that catch-ups and a full log are frequent. */
const LIMITS = { ...REGISTRY_LIMITS, maxHistorySize: 800, maxMessageSize: 400, maxTailSize: 3_000 };
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'];

/** Returns a seeded generator of random numbers in [0, 1). It uses the mulberry32 algorithm. */
export function randomFrom(seed: number): () => number {
  let state = seed | 0;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** A client call. After it completes, it serves as a `RegistryOperation` for the linearizability check. */
interface Operation {
  readonly type: RegistryOperation['type'];
  readonly key: string;
  readonly client: string;
  readonly call: number;
  return: number | null;
  readonly value?: string;
  readonly ifTimestamp?: number;
  output?: unknown;
}

/** Injects every kind of fault that the registry tolerates, and checks the invariants after each event. */
export class Chaos {
  readonly cluster: CoreCluster;
  readonly operations: Operation[] = [];
  readonly #random: () => number;
  /**
   * Maps each revision to the first snapshot that was seen at that revision.
   */
  readonly #bases = new Map<string, string>();
  /** Maps each sequence number to the first term that was seen for it. */
  readonly #terms = new Map<number, number>();
  readonly #checkedSeq = new WeakMap<CoreNode, number>();
  readonly #seen = new Set<string>();
  readonly #refused = new Set<string>();
  /** The newest acknowledged change of each key. */
  readonly #acknowledged = new Map<string, { readonly timestamp: number; readonly seq: number }>();
  #moment = 0;
  #number = 0;
  #lossy = 0;

  constructor(seed: number, ips: readonly string[]) {
    this.#random = randomFrom(seed);
    this.cluster = new CoreCluster(ips, { registry: LIMITS, random: this.#random });
    this.cluster.deadlineMs = L / 2;
    this.cluster.delays = () => this.#delays();
    this.cluster.watch = () => this.#check();
  }

  /** Injects faults for `ms`, then heals the cluster and waits for it to converge. */
  run(ms: number): void {
    for (const end = this.cluster.now + ms; this.cluster.now < end;) {
      this.#randomStep();
      this.cluster.run(1 + Math.floor(this.#random() * 40));
    }
    this.#lossy = 0;
    this.cluster.heal();
    for (const ip of this.cluster.ips) this.#repair(ip);
    this.cluster.run(8 * L);
  }

  /** The distinct snapshots that the nodes hold. There is exactly one after the cluster has converged. */
  get ends(): ReadonlySet<string> {
    return new Set([...this.cluster.nodes.values()].map((node) => textOf(baseOf(node))));
  }

  /** How often each outcome occurred. */
  get outcomes(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { type, output, return: at } of this.operations) {
      const name = `${type} ${at === null ? 'open' : typeof output === 'string' ? output : 'done'}`;
      counts.set(name, (counts.get(name) ?? 0) + 1);
    }
    return counts;
  }

  #delays(): readonly number[] {
    const chance = this.#random();
    if (chance < this.#lossy) return [];
    const first = 1 + Math.floor(this.#random() * 4);
    if (chance < this.#lossy + 0.03) return [first, first + Math.floor(this.#random() * L)];
    return [chance > 0.97 ? Math.floor(this.#random() * L) : first];
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random() * list.length)] as T;
  }

  #randomStep(): void {
    const chance = this.#random() * 100;
    const ip = this.#pick([...this.cluster.ips, ...this.cluster.leaders, ...this.cluster.leaders]);
    const node = this.cluster.nodes.get(ip);
    if (chance < 4) this.cluster.heal();
    else if (chance < 6) this.cluster.isolate(ip);
    else if (chance < 8) this.cluster.cut(ip, this.#pick(this.cluster.ips));
    else if (chance < 9) this.#lossy = this.#random() < 0.7 ? 0 : 0.2;
    else if (node === undefined) this.#repair(ip);
    else if (chance < 11) this.#kill(node);
    else if (chance < 15) node.diskStalls = true;
    else if (chance < 30) this.#repair(ip);
    else if (chance < 31) this.#resign(node);
    else if (chance < 75) this.#write(node);
    else this.#read(node);
  }

  #disks = new Map<string, ReturnType<CoreCluster['kill']>>();

  #kill(node: CoreNode): void {
    const saves = node.stalled.filter(({ type }) => type === 'save').length;
    this.#disks.set(node.ip, this.cluster.kill(node.ip, Math.floor(this.#random() * (saves + 1))));
  }

  #repair(ip: string): void {
    const node = this.cluster.nodes.get(ip) ?? this.cluster.start(ip, this.#disks.get(ip) ?? null);
    node.diskStalls = false;
    this.cluster.runOutputs(ip);
  }

  #resign(node: CoreNode): void {
    if (!node.core.isLeader(this.cluster.now)) return;
    node.core.resign(this.cluster.now);
    this.cluster.runOutputs(node.ip);
  }

  #write(node: CoreNode): void {
    const key = this.#pick(KEYS);
    const stamp = node.core.datums?.get(key)?.timestamp ?? 0;
    const condition = this.#random() < 0.3 ? { ifTimestamp: stamp } : {};
    this.#number++;
    const value = this.#random() < 0.2 ? null : JSON.stringify(`v${this.#number}`);
    const type = value === null ? 'remove' : 'publish';
    const operation = this.#begin({ type, key, ...(value === null ? {} : { value }), ...condition }, node);
    const done = (result: Result): void => this.#written(operation, result);
    const { leader } = node.core.peers;
    if (node.self.state === 'LEADER') this.cluster.write(node.ip, { key, value, ...condition }, done);
    else if (leader === null || leader.ip === node.ip) this.#end(operation, 'FAILED');
    else {
      const writes = [{ number: this.#number, key, value, ...condition }];
      this.cluster.ask(
        node.ip,
        leader.ip,
        { type: 'writes', process: 1, term: leader.term, writes },
        (answer) => {
          done(answer instanceof RaftError ? answer : (answer.reply as Result));
        },
      );
    }
  }

  #written(operation: Operation, result: Result): void {
    if (operation.return !== null) return;
    if (!(result instanceof RaftError) && 'timestamp' in result) {
      const { timestamp, revision } = result;
      if (timestamp !== null) this.#acknowledged.set(operation.key, { timestamp, seq: revision.seq });
      this.#end(operation, operation.type === 'publish' ? timestamp : timestamp !== null);
    } else if (result instanceof RaftError && result.code === 'CONFLICT') this.#end(operation, 'CONFLICT');
    else if (result instanceof RaftError && ['NO_LEADER', 'NOT_LEADER', 'BUSY'].includes(result.code))
      this.#end(operation, 'FAILED');
  }

  #read(node: CoreNode): void {
    if (node.self.state !== 'LEADER') return;
    const operation = this.#begin({ type: 'read', key: this.#pick(KEYS) }, node);
    this.cluster.read(node.ip, operation.key, (result) => {
      if (result instanceof RaftError || !('datum' in result)) this.#end(operation, 'FAILED');
      else {
        const { datum } = result;
        this.#end(operation, datum && { value: datum.value, timestamp: datum.timestamp });
      }
    });
  }

  #begin(what: Pick<Operation, 'type' | 'key' | 'value' | 'ifTimestamp'>, node: CoreNode): Operation {
    const operation: Operation = { ...what, client: node.ip, call: ++this.#moment, return: null };
    this.operations.push(operation);
    return operation;
  }

  #end(operation: Operation, output: unknown): void {
    operation.return = ++this.#moment;
    operation.output = output;
    if ((output === 'FAILED' || output === 'CONFLICT') && operation.value !== undefined)
      this.#refused.add(operation.value);
  }

  #check(): void {
    for (const node of this.cluster.nodes.values()) {
      const seq = node.core.datums?.base.seq ?? 0;
      const before = this.#checkedSeq.get(node);
      if (before === seq) continue;
      if (before !== undefined && before > seq) throw new Error(`the base of ${node.ip} went back to ${seq}`);
      this.#checkedSeq.set(node, seq);
      this.#checkBase(node.ip, baseOf(node));
      if (node.diskData !== null) this.#checkBase(`the disk of ${node.ip}`, node.diskData.copy().base);
    }
  }

  #checkBase(who: string, base: Base): void {
    const { term, seq } = base.revision;
    const text = textOf(base);
    const known = this.#bases.get(`${term}/${seq}`) ?? text;
    if (known !== text) throw new Error(`${who} holds at ${term}/${seq} ${text}, another ${known}`);
    if ((this.#terms.get(seq) ?? term) !== term) throw new Error(`${who} committed ${seq} of two terms`);
    this.#bases.set(`${term}/${seq}`, text);
    this.#terms.set(seq, term);
    for (const { value } of base.datums.values()) this.#seen.add(value);
    for (const value of this.#refused)
      if (this.#seen.has(value)) throw new Error(`${who} shows ${value}, which was refused`);
    for (const [key, { timestamp, seq: at }] of this.#acknowledged) {
      const newest = Math.max(base.datums.get(key)?.timestamp ?? 0, base.stampFloor);
      if (seq >= at && newest < timestamp) throw new Error(`${who} has lost ${key} of ${timestamp}`);
    }
  }
}

function baseOf(node: CoreNode): Base {
  if (node.core.datums === null) throw new Error(`${node.ip} keeps no data`);
  return node.core.datums.view();
}

function textOf({ revision, stampFloor, datums }: Base): string {
  const sorted = [...datums.values()].sort((a, b) => (a.key < b.key ? -1 : 1));
  return JSON.stringify([revision, stampFloor, sorted]);
}
