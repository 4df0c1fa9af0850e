import { parseArgs } from 'node:util';
import { RaftError } from '../core/errors.js';
import { readAddress } from './address.js';
import { askState, giveOrder } from './ask.js';
import { bad, type Command } from './command.js';
import { ASKING, ASKING_HELP, readOrdering, SECRET_FILE_HELP, SECRET_HELP } from './options.js';

const OPTIONS = { ...ASKING, to: { type: 'string' }, 'secret-file': { type: 'string' } } as const;

/** Errors that guarantee the command did not make the leader step down. */
const KEPT: ReadonlySet<string> = new Set([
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

  --to IP           the successor (default: chosen by the leader)
${SECRET_FILE_HELP}
${ASKING_HELP}

Exit codes: 0: a successor accepted the transfer; 1: the transfer failed or its outcome is unknown; 2: usage error.`,
  run: async (args) => {
    const { values, positionals } = parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true });
    const asking = readOrdering(values);
    const [url, more] = positionals;
    if (url === undefined || more !== undefined) throw bad("resign: expected one URL (the leader's address)");
    const address = readAddress(url);
    const { ip, isLeader, leader, term } = await askState(address, asking);
    if (!isLeader)
      throw new RaftError('NOT_LEADER', `${ip} is not the leader (current leader: ${leader ?? 'none'})`);
    const order = { type: 'resign', ...(values.to === undefined ? {} : { to: values.to }) } as const;
    const to = await handOver(address, asking, ip, order);
    console.log(
      values.json ? JSON.stringify({ from: ip, term, to }) : `${ip} resigned; ${to} is taking over`,
    );
    return 0;
  },
};

async function handOver(...order: Parameters<typeof giveOrder>): Promise<string> {
  try {
    return (await giveOrder(...order)).ip('successor');
  } catch (cause) {
    if (!(cause instanceof RaftError) || KEPT.has(cause.code)) throw cause;
    const what =
      `${cause.message}; the leader may have stepped down anyway, in which case an election ` + 'follows';
    throw new RaftError(cause.code, what, { cause });
  }
}
