import type { SrvRecord } from 'node:dns';
import { Resolver } from 'node:dns/promises';
import { type FSWatcher, watch } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import { checkOption, RaftError } from '../core/errors.ts';
import { checkIp, checkMember } from '../core/membership.ts';
import { checkUnknownOptions, warnOfUnknownFields } from '../runtime/options/unknown-options.ts';
import { DnsSearch, isNoRecords } from './dns-search.ts';

/** A peer returned by a lookup. */
export interface FoundPeer {
  /** The node id, which stays the same when the node moves. */
  readonly ip: string;
  /** The current address: `host:port` or `[v6]:port`. */
  readonly address: string;
  /** If true, `follow` adds the peer without promoting it to a voter. @default false */
  readonly observer?: boolean;
}

/**
 * Looks up all current peers. If a peer is returned as a plain string, the string is both its node id and its
 * address.
 */
export interface Find {
  (): Promise<readonly (string | FoundPeer)[]>;
  /**
   * Subscribes to changes in the list of peers. Call `changed` to trigger an early lookup. Returns an
   * unsubscribe function.
   * @default none
   */
  readonly watch?: (changed: () => void) => () => void;
}

/** The methods that discovery needs from a `node:dns/promises` `Resolver`. */
export interface DnsResolver {
  resolve4(name: string): Promise<readonly string[]>;
  resolve6(name: string): Promise<readonly string[]>;
  resolveSrv(name: string): Promise<readonly SrvRecord[]>;
}

/** Options for {@link byAddress} and {@link bySrv}. */
export interface DnsOptions {
  /**
   * A custom resolver.
   *
   * @default the system's DNS servers, reread for each lookup
   */
  readonly resolver?: DnsResolver;
}

/**
 * Creates the resolver for one lookup. It is not reused, because a resolver reads the system configuration
 * only when it is created.
 */
function newResolver(): DnsResolver {
  return new Resolver({ timeout: 1_000, tries: 3 });
}

/**
 * Finds one peer per `A` or `AAAA` record of `name`. A peer's node id is its IP address plus `port`, so use
 * this function only where addresses are stable. For Kubernetes pods, use {@link bySrv}.
 *
 * `name` is also looked up in the search domains of `/etc/resolv.conf`. A trailing dot skips them.
 *
 * @throws RaftError `BAD_OPTION` unless `port` is an integer from 1 to 65535
 */
export function byAddress(name: string, port: number, options: DnsOptions = {}): Find {
  checkUnknownOptions('byAddress', options, ['resolver']);
  const { resolver } = options;
  const isPort = Number.isInteger(port) && port > 0 && port < 65_536;
  checkOption('port', isPort, 'an integer from 1 to 65535', port);
  /**
   * Tracks whether the DNS server has ever answered an `A` query (index 0) and an `AAAA` query (index 1).
   * Some DNS servers always ignore one of the two types. A failed query is therefore tolerated if its type
   * has never been answered. The fallback after a failed search domain goes only by the answers for `name`
   * itself, because another server may give them.
   */
  const answered = { regular: [false, false], fallback: [false, false] };
  const search = new DnsSearch(name);
  return () => {
    /** A tolerated SERVFAIL for `A` records. Those of a later search domain could belong to another cluster. */
    let serverFailure: unknown;
    return search.run(async (full, isFallback) => {
      const wasEverAnswered = isFallback ? answered.fallback : answered.regular;
      const dns = resolver ?? newResolver();
      const answers = await Promise.allSettled([dns.resolve4(full), dns.resolve6(full)]);
      const errors: unknown[] = [];
      const [four = [], six = []] = answers.map((answer, kind) => {
        const isAnswer = answer.status === 'fulfilled' || isNoRecords(answer.reason);
        if (!isAnswer && wasEverAnswered[kind]) throw answer.reason;
        wasEverAnswered[kind] ||= isAnswer;
        if (full === name) answered.fallback[kind] ||= isAnswer;
        if (answer.status === 'fulfilled') return answer.value;
        errors.push(answer.reason);
        return [];
      });
      if (serverFailure !== undefined && four.length > 0 && full !== name) throw serverFailure;
      const found = [...four.map((at) => `${at}:${port}`), ...six.map((at) => `[${at}]:${port}`)];
      if (found.length > 0 || errors.length === 0) return found;
      const [first] = errors;
      if (Object(first).code === 'ESERVFAIL') serverFailure = first;
      throw errors.find(isNoRecords) ?? first;
    });
  };
}

/**
 * Finds one peer per `SRV` record of `name`. The node id is the first label of the target, and the target is
 * resolved for each new connection. With the headless service of a Kubernetes StatefulSet,
 * `_raft._tcp.billing.default.svc.cluster.local` yields `billing-0`, `billing-1` and so on.
 *
 * `name` is also looked up in the search domains of `/etc/resolv.conf`. A trailing dot skips them.
 */
export function bySrv(name: string, options: DnsOptions = {}): Find {
  checkUnknownOptions('bySrv', options, ['resolver']);
  const { resolver } = options;
  const search = new DnsSearch(name);
  return () =>
    search.run(async (full) => {
      const records = await (resolver ?? newResolver()).resolveSrv(full);
      return records.map(({ name: target, port }) => {
        const [label = target] = target.split('.', 1);
        return { ip: label, address: `${target}:${port}` };
      });
    });
}

/**
 * Reads peers from a JSON file, and watches it for changes.
 * Example: `["a:7001", { "ip": "b", "address": "10.0.0.2:7001" }]`
 */
export function byFile(path: string): Find {
  const find = async (): Promise<readonly FoundPeer[]> => {
    // `TextDecoder` drops the byte order mark that some Windows editors add.
    const text = new TextDecoder().decode(await readFile(path));
    const list = parse(path, text);
    if (!Array.isArray(list)) throw new RaftError('BAD_OPTION', `${path}:1: expected a JSON array of peers`);
    return list.map((found, index) => {
      try {
        return checkFound(found);
      } catch (error) {
        // The entry's line is known only if its id occurs exactly once.
        const parts = text.split(JSON.stringify(found?.ip ?? found));
        const place = placeOf(path, parts.length === 2 ? parts[0] : undefined);
        throw new RaftError('BAD_OPTION', `${place}: entry ${index + 1}: ${(error as Error).message}`);
      }
    });
  };
  return Object.assign(find, { watch: (changed: () => void) => watchFile(path, changed) });
}

/** Validates a lookup result and converts it to a `FoundPeer`. @throws RaftError `BAD_OPTION` */
export function checkFound(found: string | FoundPeer): FoundPeer {
  const { address, ...member } =
    typeof found === 'object' && found !== null ? found : { ip: found, address: found };
  const { ip, observer } = checkMember('peer', member);
  warnOfUnknownFields('discovered peer', member, ['ip', 'observer']);
  return { ip, address: checkIp('address', address), observer };
}

/** Parses the JSON of a peers file. @throws RaftError `BAD_OPTION` with the line number, if it is known */
function parse(path: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    const { message } = error as Error;
    const at = /at position (\d+)/.exec(message)?.[1];
    throw new RaftError('BAD_OPTION', `${placeOf(path, at && text.slice(0, Number(at)))}: ${message}`);
  }
}

/** @param before the text before a mistake, if its position is known */
function placeOf(path: string, before: string | undefined): string {
  return before === undefined ? path : `${path}:${before.split('\n').length}`;
}

/** The symbolic link that Kubernetes swaps when it updates a mounted ConfigMap or Secret. */
const VOLUME_DATA = '..data';

/**
 * Calls `changed` when the file may have been modified or replaced, and returns an unsubscribe function.
 * Watching is best effort: periodic lookups cover file systems that do not support it.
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
