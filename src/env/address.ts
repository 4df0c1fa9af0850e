// Works out which member this process is, and where it listens.
import { isIP, isIPv6 } from 'node:net';
import { hostname, networkInterfaces } from 'node:os';
import { checkOption, RaftError } from '../core/errors.ts';
import type { Member } from '../core/membership.ts';
import { isSameNodeId, nodeIdKey } from '../core/node-id.ts';
import { type Endpoint, isLoopback, parseEndpoint } from '../transports/shared/endpoint.ts';
import type { Environment } from './parse.ts';

/** Turns `http://host:port/` into `host:port`. */
export function withoutScheme(address: string): string {
  return address.replace(/^http:\/\/(.*?)\/?$/i, '$1');
}

export function memberWithoutScheme(member: string | Member): string | Member {
  return typeof member === 'string' ? withoutScheme(member) : { ...member, ip: withoutScheme(member.ip) };
}

/**
 * Parses a `host:port` address.
 *
 * @param name the variable or option to name in an error
 * @throws RaftError `BAD_OPTION`
 */
export function toEndpoint(name: string, address: string): Endpoint {
  // Reject `$` and `=`. An unexpanded $VARIABLE or etcd's name=host:port syntax would otherwise pass as a
  // host that never resolves.
  const endpoint = /[$=]/.test(address) ? null : parseEndpoint(address);
  checkOption(name, endpoint !== null, 'host:port, such as billing-0:7001', address);
  return endpoint as Endpoint;
}

/**
 * Finds this process among the members: by `address` if given, otherwise by the machine's host name or IP
 * addresses. If several members run on this machine, pm2's `NODE_APP_INSTANCE` selects one of them.
 *
 * @throws RaftError `BAD_OPTION` unless exactly one member fits. A wrong guess would give two processes the
 *   same node id.
 */
export function findOwnAddress(
  members: readonly string[],
  address: string | undefined,
  env: Environment,
): string {
  const exact = members.find((member) => isSameNodeId(member, address ?? ''));
  const local = exact ? [exact] : address ? onHost(members, address) : onThisMachine(members, env);
  if (local.length === 0) {
    const subject = address ? `RAFTBEAT_ADDRESS ("${address}")` : `this host (${hostname()})`;
    throw notFound(`${subject} is not in RAFTBEAT_MEMBERS`, members);
  }
  const instance = env['NODE_APP_INSTANCE']?.trim();
  if (exact !== undefined) return exact;
  if (!instance && local.length > 1) throw notFound('several of RAFTBEAT_MEMBERS are on this host', local);
  const own = local[Number(instance ?? 0)];
  if (own !== undefined) return own;
  throw new RaftError(
    'BAD_OPTION',
    `NODE_APP_INSTANCE is ${instance}, but RAFTBEAT_MEMBERS lists only ${quoteAll(local)} on this host; list one member per pm2 instance`,
  );
}

function notFound(problem: string, choices: readonly string[]): RaftError {
  return new RaftError('BAD_OPTION', `${problem}; set RAFTBEAT_ADDRESS to one of ${quoteAll(choices)}`);
}

function quoteAll(members: readonly string[]): string {
  return members.map((member) => `"${member}"`).join(', ');
}

function onThisMachine(members: readonly string[], env: Environment): readonly string[] {
  for (const name of [env['HOSTNAME'], hostname()]) {
    const named = name ? onHost(members, name) : [];
    if (named.length > 0) return named;
  }
  const ips = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
  return members.filter((member) => isLoopback(hostOf(member)) || ips.includes(hostOf(member)));
}

/**
 * Returns the members that run on the host `name`. Either `name` or a member's host may be fully qualified.
 * For example, the host name `billing-1` matches the member `billing-1.billing:7001`, but not
 * `billing-10:7001`.
 */
function onHost(members: readonly string[], name: string): readonly string[] {
  const own = `${nodeIdKey(name)}.`;
  return members.filter((member) => {
    const host = `${hostOf(member)}.`;
    return host.startsWith(own) || own.startsWith(host);
  });
}

function hostOf(member: string): string {
  return nodeIdKey(parseEndpoint(member)?.host ?? member);
}

/**
 * Returns the endpoint to listen on. `bind` is the value of `RAFTBEAT_BIND`: a host, a port or both. By
 * default, a node whose address has a non-loopback host name listens on all interfaces. The reason is that
 * the name may not resolve yet, or may resolve to a loopback address.
 */
export function resolveBind(own: Endpoint, bind: string | undefined): Endpoint {
  const host = isIP(own.host) !== 0 || isLoopback(own.host) ? own.host : '::';
  return { host, port: own.port, ...parseBind(bind) };
}

/** Parses `RAFTBEAT_BIND`. @throws RaftError `BAD_OPTION` */
export function parseBind(bind: string | undefined): Partial<Endpoint> {
  if (bind === undefined) return {};
  const endpoint = /^:?\d+$/.test(bind) ? asPort(bind) : (asHost(bind) ?? parseEndpoint(bind));
  checkOption('RAFTBEAT_BIND', endpoint !== null, 'a host, a port, or host:port', bind);
  return endpoint as Partial<Endpoint>;
}

function asPort(text: string): Pick<Endpoint, 'port'> | null {
  const endpoint = parseEndpoint(`host:${text.replace(':', '')}`);
  return endpoint && { port: endpoint.port };
}

function asHost(text: string): Pick<Endpoint, 'host'> | null {
  const endpoint = parseEndpoint(`${isIPv6(text) ? `[${text}]` : text}:1`);
  return endpoint && { host: endpoint.host };
}
