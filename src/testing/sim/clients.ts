import type { WriteOptions } from '../../node/registry/client.ts';
import { checkLinearizable } from '../linearizable.ts';
import type { RegistryOperation } from '../registry-model.ts';
import type { CommitChecker } from './commit-checker.ts';
import { nameOf } from './held-data.ts';
import { SimRandom } from './random.ts';
import type { Simulation } from './simulation.ts';
import type { Machine, Process } from './state.ts';
import type { SimNode } from './subjects.ts';

export interface ClientOptions {
  readonly clients: number;
  readonly keys: number;
  /** The maximum pause between a reply and the next call. */
  readonly thinkMs: number;
  readonly padding: number;
  readonly burst: number;
}

/** Registry statistics of a run. */
export interface DataReport {
  /** Call counts by outcome: `ok` or an error code. */
  readonly outcomes: Readonly<Record<string, number>>;
  /** How many batches were committed. */
  readonly batches: number;
  /** How many snapshots were installed. */
  readonly catchUps: number;
  /** The keys for which the linearizability check reached its search limit without a result. */
  readonly unknown: readonly string[];
}

type Call = Pick<RegistryOperation, 'type' | 'client' | 'key'> & { readonly value?: string } & WriteOptions;
type Publication = Call & { readonly value: string };

/**
 * How long a client waits for a reply before it makes its next call. A reply that arrives later is still
 * recorded.
 */
const CALL_TIMEOUT_MS = 3_000;

/** The retry interval for writes that must eventually succeed. */
const PROBE_EVERY_MS = 100;

const EXPECTED_CODES: ReadonlySet<string> = new Set([
  'BUSY',
  'CONFLICT',
  'NOT_LEADER',
  'NOT_RUNNING',
  'NO_LEADER',
  'OUTCOME_UNKNOWN',
  'REJOINING',
  'TIMEOUT',
  'TOO_LARGE',
  'UNKNOWN_PEER',
  'UNREACHABLE',
]);

/** The linearizability search budget per key. */
const BUDGET = 100_000;

/**
 * Registry clients that run inside the nodes' processes and record a history. Each client waits for a reply
 * or a timeout before it makes its next call.
 */
export class Clients {
  readonly #history: RegistryOperation[] = [];
  readonly #outcomes: Record<string, number> = {};
  readonly #sim: Simulation;
  readonly #commits: CommitChecker;
  readonly #random: SimRandom;
  readonly #options: ClientOptions;
  /** The last timestamp that each client saw for each key, for compare-and-swap. */
  readonly #timestamps = new Map<string, number>();
  #time = 0;
  #values = 0;
  #isRunning = false;

  constructor(sim: Simulation, commits: CommitChecker, seed: number, options: ClientOptions) {
    this.#sim = sim;
    this.#commits = commits;
    this.#random = new SimRandom(seed, 'clients');
    this.#options = options;
  }

  start(): void {
    this.#isRunning = true;
    for (let client = 0; client < this.#options.clients; client++) this.#scheduleCall(client);
  }

  stop(): void {
    this.#isRunning = false;
  }

  /**
   * Stops the workload and starts a probe write on each node. Returns a function that checks that the probes
   * succeeded and the data converged (L3).
   */
  startProbes(): () => void {
    this.stop();
    const waiting = new Set<string>();
    for (const machine of this.#sim.liveMembers) {
      waiting.add(machine.ip);
      this.#probe(machine, () => void waiting.delete(machine.ip));
    }
    return () => {
      if (waiting.size > 0)
        this.#sim.state.report('L3', [...waiting].join(), 'cannot write after the faults');
      // With `sendBeatOnly`, a follower may lag until the next write.
      if (this.#sim.state.options.sendBeatOnly) return;
      const end = nameOf(this.#commits.end);
      for (const { ip, process } of this.#sim.liveMembers) {
        const held = nameOf(process?.dataChecker?.held.revision ?? { term: 0, seq: 0 });
        if (held !== end) this.#sim.state.report('L3', ip, `holds ${held} after the faults, not ${end}`);
      }
    };
  }

  /** Checks linearizability and returns the statistics. */
  report(): DataReport {
    const found = checkLinearizable(this.#history, { budget: BUDGET });
    if (found.ok === false) this.#sim.state.report('LINEAR', found.key, found.explanation);
    return {
      outcomes: this.#outcomes,
      batches: this.#commits.count,
      catchUps: this.#commits.catchUps,
      unknown: found.ok === 'unknown' ? found.keys : [],
    };
  }

  /** Retries a write until it succeeds, then calls `done`. */
  #probe(machine: Machine, done: () => void): void {
    const again = (): void =>
      this.#sim.state.scheduler.after(PROBE_EVERY_MS, () => this.#probe(machine, done));
    const { process } = machine;
    if (!process?.node) return;
    const { node } = process;
    void process.runtime.post(() => {
      const call = { client: -1, key: `probe of ${machine.ip}`, value: `v${++this.#values}` };
      const probing = this.#publish(process, node, call);
      void probing.then((isOk) => (isOk ? done() : again()));
    });
  }

  #scheduleCall(client: number): void {
    const { thinkMs, burst } = this.#options;
    this.#sim.state.scheduler.after(this.#random.skewed(thinkMs / 50, thinkMs), () => {
      if (!this.#isRunning) return undefined;
      const calls = this.#random.chance(0.03) ? burst : 1;
      return this.#call(client, calls);
    });
  }

  #call(client: number, calls: number): Promise<void> | undefined {
    const { process } = this.#pickMachine();
    if (!process?.node) {
      this.#scheduleCall(client);
      return undefined;
    }
    const { node } = process;
    let isWaiting = true;
    const moveOn = (): void => {
      if (isWaiting) this.#scheduleCall(client);
      isWaiting = false;
    };
    this.#sim.state.scheduler.after(CALL_TIMEOUT_MS, moveOn);
    return process.runtime.post(() => {
      for (let call = 1; call < calls; call++) void this.#randomOperation(process, node, client);
      void this.#randomOperation(process, node, client).then(moveOn);
    });
  }

  #pickMachine(): Machine {
    const { machines } = this.#sim.state;
    const any = machines[this.#random.below(machines.length)] as Machine;
    return this.#random.chance(0.3) ? (this.#sim.leaderOf() ?? any) : any;
  }

  #randomOperation(process: Process, node: SimNode, client: number): Promise<unknown> {
    const key = `k${this.#random.below(this.#options.keys)}`;
    const roll = this.#random.next();
    const condition = this.#condition(client, key);
    if (roll < 0.3) return this.#publish(process, node, { client, key, value: this.#newValue() });
    if (roll < 0.5)
      return this.#publish(process, node, { client, key, value: this.#newValue(), ...condition });
    if (roll < 0.62) {
      const options = roll < 0.56 ? {} : condition;
      const call = { type: 'remove', client, key, ...options } as const;
      return this.#record(process, call, node.remove(key, options), (isRemoved) => [isRemoved, 0]);
    }
    if (roll < 0.92) return this.#read(process, node, client, key);
    return this.#localRead(process, node, client, key);
  }

  #newValue(): string {
    this.#values++;
    return `v${this.#values}${'.'.repeat(this.#random.below(this.#options.padding + 1))}`;
  }

  #condition(client: number, key: string): WriteOptions {
    const known = this.#timestamps.get(`${client} ${key}`) ?? 0;
    const roll = this.#random.next();
    if (roll < 0.8) return { ifTimestamp: known };
    return { ifTimestamp: roll < 0.9 ? 0 : Math.max(0, known - 1) };
  }

  #publish(process: Process, node: SimNode, call: Omit<Publication, 'type'>): Promise<boolean> {
    const { client: _, key, value, ...options } = call;
    const published = node.publish(key, value, options);
    return this.#record(process, { type: 'publish', ...call }, published, ({ timestamp, revision }) => {
      this.#commits.onWriteAcknowledged(process.ip, { key, value, timestamp, revision });
      return [timestamp, timestamp];
    });
  }

  #read(process: Process, node: SimNode, client: number, key: string): Promise<boolean> {
    return this.#record(process, { type: 'read', client, key }, node.readDatum(key), (datum) => {
      if (datum === null) return [null, 0];
      this.#commits.onRead(process.ip, datum);
      return [{ value: String(datum.value), timestamp: datum.timestamp }, datum.timestamp];
    });
  }

  /**
   * Checks that a local read returns committed data. The read is left out of the linearizability history,
   * because it may be stale.
   */
  async #localRead({ ip }: Process, node: SimNode, client: number, key: string): Promise<void> {
    const datum = node.getDatum(key);
    this.#timestamps.set(`${client} ${key}`, datum?.timestamp ?? 0);
    if (datum !== null) this.#commits.onRead(ip, datum);
  }

  /**
   * Records a call in the history. Also records the result, if the process is still alive when the call ends.
   * Resolves to whether the call succeeded.
   *
   * @param answer Maps the result to the history's output and the key's latest timestamp.
   */
  async #record<T>(
    { ip, runtime }: Process,
    call: Call,
    outcome: Promise<T>,
    toOutput: (result: T) => readonly [output: unknown, timestamp: number],
  ): Promise<boolean> {
    const op = { ...call, call: ++this.#time, return: null as number | null, output: undefined as unknown };
    this.#history.push(op as RegistryOperation);
    try {
      const result = await outcome;
      if (!runtime.isAlive) return false;
      this.#count('ok');
      const [output, timestamp] = toOutput(result);
      this.#timestamps.set(`${op.client} ${op.key}`, timestamp);
      op.output = output;
      op.return = ++this.#time;
      return true;
    } catch (error) {
      if (!runtime.isAlive) return false;
      const { code = String(error) } = error as { code?: string };
      this.#count(code);
      if (!EXPECTED_CODES.has(code))
        this.#sim.state.report('ERROR', '', `${op.type} failed unexpectedly: ${String(error)}`);
      if (code === 'OUTCOME_UNKNOWN') return false;
      if (op.value !== undefined) this.#commits.onWriteFailed(ip, op.value, code);
      op.output = code === 'CONFLICT' ? 'CONFLICT' : 'FAILED';
      op.return = ++this.#time;
      return false;
    }
  }

  #count(outcome: string): void {
    this.#outcomes[outcome] = (this.#outcomes[outcome] ?? 0) + 1;
  }
}
