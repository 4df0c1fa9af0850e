import { parseArgs } from 'node:util';
import { RaftError } from '../core/errors.ts';
import { readAddress } from './address.ts';
import { fetchView, sendAdminCommand } from './client.ts';
import { type Command, usageError } from './command.ts';
import { CLIENT_FLAGS, CLIENT_HELP, readAdminOptions, SECRET_FILE_HELP, SECRET_HELP } from './options.ts';

const OPTIONS = { ...CLIENT_FLAGS, to: { type: 'string' }, 'secret-file': { type: 'string' } } as const;

/** Errors that guarantee the command did not make the leader step down. */
const NO_EFFECT_CODES: ReadonlySet<string> = new Set([
  'BAD_REQUEST',
  'BAD_TARGET',
  'NOT_LEADER',
  'NOT_RUNNING',
  'UNAUTHORIZED',
  'UNSUPPORTED',
]);

export const resign: Command = {
  usage: 'resign URL',
  summary: 'Transfers leadership to another node.',
  details: `URL is the leader's address, as for \`raftbeat state\`.
${SECRET_HELP}

  --to ID           the successor (default: chosen by the leader)
${SECRET_FILE_HELP}
${CLIENT_HELP}

Exit codes: 0: a successor accepted the transfer; 1: the transfer failed or its outcome is unknown; 2: usage error.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const clientOptions = readAdminOptions(values);
    const [url, more] = positionals;
    if (url === undefined || more !== undefined)
      throw usageError("resign: expected one URL (the leader's address)");
    const address = readAddress(url);
    const { ip, isLeader, leader, term } = await fetchView(address, clientOptions);
    if (!isLeader)
      throw new RaftError('NOT_LEADER', `${ip} is not the leader (current leader: ${leader ?? 'none'})`);
    const command = { type: 'resign', ...(values.to === undefined ? {} : { to: values.to }) } as const;
    const to = await handOver(address, clientOptions, ip, command);
    console.log(
      values.json ? JSON.stringify({ from: ip, term, to }) : `${ip} resigned; ${to} is taking over`,
    );
    return 0;
  },
};

async function handOver(...command: Parameters<typeof sendAdminCommand>): Promise<string> {
  try {
    return (await sendAdminCommand(...command)).ip('successor');
  } catch (cause) {
    if (!(cause instanceof RaftError) || NO_EFFECT_CODES.has(cause.code)) throw cause;
    const what = `${cause.message}; the leader may have stepped down anyway, in which case an election follows`;
    throw new RaftError(cause.code, what, { cause });
  }
}
