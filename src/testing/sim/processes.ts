import type { MakeLeaderEvent } from '../../core/events.js';
import type { Transport } from '../../runtime/transport.js';
import type { SimDisk } from './disk.js';
import { SimHost } from './host.js';
import { Mirror } from './mirror.js';
import type { SimNetwork } from './network.js';
import type { Observer } from './observer.js';
import { SimRandom } from './random.js';
import { Part, type Place, type Process, type Scene } from './scene.js';
import type { SimNode, SimPeer, SimRunner } from './subjects.js';

/** The longest step of a job, in ms. */
const STEP_MS = 500;

type Failed = (place: Place, process: Process, error: Error & { readonly code?: string }) => void;

/** Creates simulated processes and subscribes to their events. */
export class Processes {
  readonly #scene: Scene;
  readonly #checker: Observer;
  readonly #network: SimNetwork;
  readonly #failed: Failed;
  readonly #steps: SimRandom;

  constructor(scene: Scene, checker: Observer, network: SimNetwork, failed: Failed) {
    this.#scene = scene;
    this.#checker = checker;
    this.#network = network;
    this.#failed = failed;
    this.#steps = new SimRandom(scene.options.seed, 'steps');
  }

  /** Creates a process without starting it. */
  begin(place: Place, name: string, disk: SimDisk, isStray: boolean = false): Process {
    const { options, places, scheduler } = this.#scene;
    const { ledger } = this.#checker;
    const {
      nodes,
      groups,
      clockDrift,
      bootstrap,
      registry,
      releaseOnDisconnect,
      sendBeatOnly = false,
    } = options;
    const { ip, leaderTimeoutMs, random } = place;
    const host = new SimHost(scheduler, random, place.rates, () => this.#checker.worked(process));
    const members = places.filter(({ isJoiner }) => !isJoiner).map(({ member }) => member);
    const shared = {
      ip,
      members: place.hasEmptyList ? [] : members,
      leaderTimeoutMs,
      clockDrift,
      bootstrap,
      clock: host,
      random: () => random.next(),
      transport: this.#transport(() => process),
    };
    const mirror =
      ledger === null || isStray
        ? null
        : new Mirror(name, this.#scene.report, ledger, () => process.node as SimNode);
    const node =
      groups === null
        ? new nodes({
            ...shared,
            store: disk.open(host, mirror),
            registry: registry ?? false,
            releaseOnDisconnect,
            sendBeatOnly,
          })
        : null;
    const groupHost =
      groups && new groups.hosts({ ...shared, ...groups.options, store: disk.openGroups(host) });
    const runner = (node ?? groupHost) as SimRunner;
    const process: Process = {
      ...{ ip, name, host, disk, runner, node, groupHost, mirror, isStray },
      parts: new Map(),
      isEnding: false,
    };
    runner.on('error', (error: Error & { code?: string }) => this.#failed(place, process, error));
    runner.on('warning', ({ message }: Error) => this.#scene.timeline.add(name, `warning: ${message}`));
    if (mirror !== null) {
      node?.listen({ prefix: '' }, (datum, key) => {
        // stop() emits committed changes immediately, even if they are not yet persisted.
        if (!process.isEnding) mirror.heard(key, datum);
      });
    }
    if (isStray) return process;
    for (const { group } of this.#checker.watches)
      if (!place.left.has(group)) this.open(place, process, group);
    return process;
  }

  #transport(process: () => Process): Transport {
    const network = this.#network;
    const { options } = this.#scene;
    return {
      start: async (_local, receive) => network.serve(process(), receive),
      request: (to, request) => network.request(process(), to, request),
      stop: async () => network.leave(process().host),
      ...(options.broadcasts && {
        // Each recipient's request and reply are subject to their own faults.
        broadcast: (to, request, { answered }) => {
          for (const ip of to)
            network.request(process(), ip, request).then(
              (reply) => answered(ip, reply),
              () => {},
            );
        },
      }),
    };
  }

  /** Starts observing the process in `group`, joining the group if necessary. */
  open(place: Place, process: Process, group: string): void {
    const peer = process.node ?? (process.groupHost?.group(group) as SimPeer);
    const part = new Part(process, group, peer);
    process.parts.set(group, part);
    this.#listen(place, part);
    if (this.#scene.options.works) this.#work(part);
  }

  /** Runs a well-behaved job: it checks the signal before each step, and finishes any step it starts. */
  #work(part: Part): void {
    const watch = this.#checker.watch(part.group);
    const working = part.peer.whileLeader(async ({ signal, fencingToken }) => {
      while (!signal.aborted) {
        watch.works(part, fencingToken);
        await part.process.host.sleep(this.#steps.skewed(STEP_MS / 50, STEP_MS));
        part.isAtWork = false;
      }
    });
    working.catch(() => {}); // already reported by the `error` event
  }

  #listen(place: Place, part: Part): void {
    const { timeline } = this.#scene;
    const { ledger } = this.#checker;
    const { peer, group, process } = part;
    const watch = this.#checker.watch(group);
    const note = (what: string): void => timeline.add(part.label, what);
    peer.on('makeLeader', ({ leader, term }: MakeLeaderEvent) => {
      const isOwn = leader.ip === part.ip;
      note(`${isOwn ? 'leads' : `follows ${leader.ip}`} in term ${term}`);
      if (isOwn) watch.isMade(part, term);
    });
    peer.on('leaderElectFinished', ({ term }: MakeLeaderEvent) => {
      note(`wins term ${term}`);
      watch.wins(part, term);
      if (process.mirror !== null) ledger?.won(part.name, term, process.mirror.held);
      this.#scene.onTrigger(place, 'wins', group);
    });
    peer.on('leaderLost', ({ leader, term }: MakeLeaderEvent) =>
      note(`loses ${leader.ip}, the leader of term ${term}`),
    );
    peer.on('stateChange', ({ from, to, term }: { from: string; to: string; term: number }) =>
      note(`${from} > ${to} in term ${term}`),
    );
  }
}
