import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { cleanups } from '../cleanups.ts';
import { isInstalled } from '../debian.ts';
import { makeDirectory } from '../temp-directory.ts';
import { Server } from './server.ts';

const SCRIPTS = '/usr/lib/rabbitmq/bin';
const NODE = 'rabbit@localhost';

export interface RabbitMq extends Server {
  /** Runs `rabbitmqctl` against this server. */
  control(...args: string[]): Promise<unknown>;
}

/** Looks for a script that does nothing, because `rabbitmq-server --version` would start the server. */
export function hasRabbitMq(): Promise<boolean> {
  return isInstalled(`${SCRIPTS}/rabbitmq-defaults`, 'rabbitmq-server');
}

/** Starts a server for the current test. AMQP, Erlang's distribution and its port mapper all use loopback. */
export async function startRabbitMq(
  ...settings: readonly [name: string, erlangTerm: string][]
): Promise<RabbitMq> {
  const [directory, remove] = await makeDirectory();
  const epmd = await Server.start({ name: 'epmd', args: (port) => ['-address', '127.0.0.1', '-port', port] });
  cleanups.push(remove, () => epmd.end());
  const env = [
    `HOME=${directory}`,
    `ERL_CRASH_DUMP=${directory}/crash`,
    `ERL_EPMD_PORT=${epmd.port}`,
    'ERL_AFLAGS=-start_epmd false -kernel inet_dist_use_interface {127,0,0,1}',
    `RABBITMQ_NODENAME=${NODE}`,
    // Keep away from the files of the machine's own server.
    ...[
      'CONF_ENV_FILE',
      'CONFIG_FILE',
      'CONFIG_FILES',
      'ADVANCED_CONFIG_FILE',
      'ENABLED_PLUGINS_FILE',
      'MNESIA_BASE',
      'LOG_BASE',
    ].map((name) => `RABBITMQ_${name}=${directory}/${name}`),
  ];
  const server = await Server.start({
    name: 'env',
    args: (port) => [
      ...env,
      'RABBITMQ_NODE_IP_ADDRESS=127.0.0.1',
      `RABBITMQ_NODE_PORT=${port}`,
      // With this, the script replaces itself with the server, so that a signal reaches the server.
      'RABBITMQ_ALLOW_INPUT=true',
      ...[`${SCRIPTS}/rabbitmq-server`, '-noinput', '-sname', NODE],
      ...settings.flatMap((setting) => ['-rabbit', ...setting]),
      // The unused syslog client would bind a UDP socket to all interfaces.
      ...['-syslog', 'protocol', '{rfc3164,udp,[{ip,{127,0,0,1}}]}'],
    ],
  });
  cleanups.push(() => server.end());
  return Object.assign(server, {
    control: (...args: string[]) =>
      promisify(execFile)('env', [...env, `${SCRIPTS}/rabbitmqctl`, '-n', NODE, ...args]),
  });
}
