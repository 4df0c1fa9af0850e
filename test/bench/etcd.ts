import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { freeAddresses } from '../../src/cli/demo/addresses.ts';

/** Returns the version of etcd, or null if it is not installed. */
export function version(): string | null {
  const { status, stdout } = spawnSync('etcd', ['--version'], { encoding: 'utf8' });
  return status === 0 ? (stdout.match(/etcd Version: (\S+)/)?.[1] ?? null) : null;
}

/** The addresses of the etcd members. Each member has one address for clients and one for its peers. */
export interface EtcdUrls {
  readonly clients: readonly string[];
  readonly peers: readonly string[];
}

/** Returns free addresses for `count` members. */
export async function etcdUrls(count: number): Promise<EtcdUrls> {
  const urls = (await freeAddresses(2 * count)).map((address) => `http://${address}`);
  return { clients: urls.slice(0, count), peers: urls.slice(count) };
}

/**
 * Starts the etcd member whose index is `at`. The member uses the default timings, stores its data in
 * `directory`, and exits when this process exits.
 */
export function startEtcd(
  directory: string,
  at: number,
  clients: readonly string[],
  peers: readonly string[],
): ChildProcess {
  const client = clients[at] ?? '';
  const peer = peers[at] ?? '';
  const options = {
    name: `member-${at}`,
    'data-dir': `${directory}/etcd-${at}`,
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
    'initial-advertise-peer-urls': peer,
    'initial-cluster': peers.map((url, place) => `member-${place}=${url}`).join(','),
    'initial-cluster-state': 'new',
    logger: 'zap',
    'log-level': 'error',
  };
  const args = Object.entries(options).map(([name, text]) => `--${name}=${text}`);
  const member = spawn('setpriv', ['--pdeathsig', 'KILL', 'etcd', ...args], { stdio: 'ignore' });
  member.once('error', (error) => {
    console.error(`etcd: ${error.message}`);
    process.exit(1);
  });
  return member;
}

/** The status that an etcd member reports. */
export interface Status {
  /** The member's own id. */
  readonly id: string;
  /** The leader's id, or '0' if there is no leader. */
  readonly leader: string;
  readonly term: number;
}

/** Returns the status of the member at the address `client`, or null if it does not answer. */
export async function statusOf(client: string): Promise<Status | null> {
  try {
    const url = `${client}/v3/maintenance/status`;
    const response = await fetch(url, { method: 'POST', body: '{}', signal: AbortSignal.timeout(500) });
    const { header, leader = '0' } = (await response.json()) as {
      header: { member_id: string; raft_term: string };
      leader?: string;
    };
    return { id: header.member_id, leader, term: Number(header.raft_term) };
  } catch {
    return null;
  }
}
