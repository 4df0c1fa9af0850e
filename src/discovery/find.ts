import type { SrvRecord } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { type FSWatcher, watch } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { checkOption, RaftError } from '../core/errors.js';
import { checkIp, checkMember } from '../core/membership.js';
import { checkUnknownOptions } from '../runtime/unknown-options.js';

/** A peer that was found. */
export interface FoundPeer {
  /** Its name, which stays the same wherever it runs. */
  readonly ip: string;
  /** Where it can be reached now: `host:port` or `[v6]:port`. */
  readonly address: string;
  /** Whether it only observes. `follow` then gives it no vote. @default false */
  readonly observer?: boolean;
}

/** Finds all present peers. A text is both the name and the address of a peer. */
export interface Find {
  (): Promise<readonly (string | FoundPeer)[]>;
  /** Calls `changed` if it is worth looking before the next look is due. Returns a function that ends this. @default none */
  readonly watch?: (changed: () => void) => () => void;
}

/** The part of a `Resolver` of `node:dns/promises` that is used here. */
export interface DnsResolver {
  resolve4(name: string): Promise<readonly string[]>;
  resolve6(name: string): Promise<readonly string[]>;
  resolveSrv(name: string): Promise<readonly SrvRecord[]>;
}

/** Options of functions that ask the DNS. */
export interface DnsOptions {
  /**
   * The resolver to ask.
   *
   * @default the DNS servers of the system, as configured at each look
   */
  readonly resolver?: DnsResolver;
}

/** Creates a resolver for one look: a resolver reads the configuration of the system only once, when it is created. */
function newResolver(): DnsResolver {
  return new Resolver({ timeout: 1_000, tries: 3 });
}

/**
 * Finds a peer at each address of `name` (`A` and `AAAA` records), at `port`. The address is also its name. Use it for machines that keep
 * their addresses. Where they change, as those of pods do, use {@link bySrv}.
 *
 * @throws RaftError `BAD_OPTION` unless `port` is an integer from 1 to 65535
 */
export function byAddress(name: string, port: number, { resolver }: DnsOptions = {}): Find {
  const isPort = Number.isInteger(port) && port > 0 && port < 65_536;
  checkOption('port', isPort, 'an integer from 1 to 65535', port);
  /** Whether queries for `A`, and for `AAAA`, were ever answered. Some DNS servers never answer one of them. */
  const areAnswered = [false, false];
  return () =>
    search(name, async (full) => {
      const dns = resolver ?? newResolver();
      const answers = await Promise.allSettled([dns.resolve4(full), dns.resolve6(full)]);
      const errors: unknown[] = [];
      const [four = [], six = []] = answers.map((answer, kind) => {
        const isAnswer = answer.status === 'fulfilled' || isNone(answer.reason);
        if (!isAnswer && areAnswered[kind]) throw answer.reason;
        areAnswered[kind] ||= isAnswer;
        if (answer.status === 'fulfilled') return answer.value;
        errors.push(answer.reason);
        return [];
      });
      const found = [...four.map((at) => `${at}:${port}`), ...six.map((at) => `[${at}]:${port}`)];
      if (found.length === 0 && errors.length > 0) throw errors.find(isNone) ?? errors[0];
      return found;
    });
}

/**
 * Finds a peer for each `SRV` record of `name`. The peer's name is the first label of the target, and its address is the target, which is
 * looked up at each connection. It finds the pods of a Kubernetes StatefulSet by their headless service:
 * `_raft._tcp.billing.default.svc.cluster.local` gives `billing-0`, `billing-1`, ...
 */
export function bySrv(name: string, { resolver }: DnsOptions = {}): Find {
  return () =>
    search(name, async (full) => {
      const records = await (resolver ?? newResolver()).resolveSrv(full);
      return records.map(({ name: target, port }) => {
        const [label = target] = target.split('.', 1);
        return { ip: label, address: `${target}:${port}` };
      });
    });
}

/**
 * Finds the peers in a JSON file: `["a:7001", { "ip": "b", "address": "10.0.0.2:7001" }]`. The file is watched, so that changes are found at
 * once.
 */
export function byFile(path: string): Find {
  const find = async (): Promise<readonly FoundPeer[]> => {
    // Editors of Windows begin a file with a byte-order mark.
    const text = (await readFile(path, 'utf8')).replace(/^\uFEFF/, '');
    const list = parse(path, text);
    if (!Array.isArray(list)) throw new RaftError('BAD_OPTION', `${path}:1: expected a list of peers`);
    return list.map((found) => {
      try {
        return checkFound(found);
      } catch (error) {
        const before = text.split(JSON.stringify(found?.ip ?? found), 1).join('');
        throw new RaftError('BAD_OPTION', `${path}:${lineAfter(before)}: ${(error as Error).message}`);
      }
    });
  };
  return Object.assign(find, { watch: (changed: () => void) => watchFile(path, changed) });
}

/** @throws RaftError `BAD_OPTION` */
export function checkFound(found: string | FoundPeer): FoundPeer {
  const { address, ...member } =
    typeof found === 'object' && found !== null ? found : { ip: found, address: found };
  const { ip, observer } = checkMember('peer', member);
  const { ip: _ip, observer: _observer, ...unknown } = member;
  checkUnknownOptions('discovered peer', unknown);
  return { ip, address: checkIp('address', address), observer };
}

/** @throws RaftError `BAD_OPTION` naming the line */
function parse(path: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const { message } = error as Error;
    const at = /at position (\d+)/.exec(message)?.[1] ?? text.trimEnd().length;
    throw new RaftError('BAD_OPTION', `${path}:${lineAfter(text.slice(0, Number(at)))}: ${message}`);
  }
}

function lineAfter(before: string): number {
  return before.split('\n').length;
}

/** The error codes for a name without records. Any other error leaves open what the name has. */
const NONE: readonly unknown[] = ['ENOTFOUND', 'ENODATA'];

function isNone(error: unknown): boolean {
  return NONE.includes((error as NodeJS.ErrnoException).code);
}

/**
 * Calls `ask` with each full name that `name` may have in the search domains of the system, until one has records. In a pod, for example,
 * `billing` is the service of that name in the same namespace.
 */
async function search<T>(name: string, ask: (full: string) => Promise<readonly T[]>): Promise<readonly T[]> {
  let none: unknown;
  for (const full of await candidatesOf(name)) {
    try {
      const found = await ask(full);
      if (found.length > 0) return found;
    } catch (error) {
      if (!isNone(error)) throw error;
      none = error;
    }
  }
  if (none !== undefined) throw none;
  return [];
}

/** As resolv.conf(5) says, a name with fewer dots than `ndots` is looked up in the search domains first. */
async function candidatesOf(name: string): Promise<readonly string[]> {
  if (name.endsWith('.')) return [name];
  const text = await readFile('/etc/resolv.conf', 'utf8').catch(() => '');
  const [, domains = ''] = [...text.matchAll(/^(?:search|domain)\s+(.+)$/gm)].at(-1) ?? [];
  const [, ndots = '1'] = /^options\s.*\bndots:(\d+)/m.exec(text) ?? [];
  const full = domains.split(/\s+/).flatMap((domain) => (/[^.]/.test(domain) ? [`${name}.${domain}`] : []));
  return name.split('.').length > Number(ndots) ? [name, ...full] : [...full, name];
}

/** The link that a Kubernetes volume replaces when any of its files changes. */
const VOLUME_DATA = '..data';

/**
 * Calls `changed` whenever the file at `path` may have changed or been replaced. Returns a function that ends this. Some systems do not report
 * changes, so also look at the file now and then.
 */
function watchFile(path: string, changed: () => void): () => void {
  const names: readonly (string | null)[] = [basename(path), VOLUME_DATA, null];
  let watcher: FSWatcher;
  try {
    watcher = watch(dirname(path), (_, name) => {
      if (names.includes(name)) changed();
    });
  } catch {
    return () => {};
  }
  watcher.on('error', () => watcher.close());
  return () => watcher.close();
}
