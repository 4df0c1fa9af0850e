// Measures how long expensive requests block a node's event loop, and how much memory they use.
//   node test/stress/security/run.ts [--only TEXT] [--rounds N]
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { parseArgs } from 'node:util';
import { ignoreShellSettings } from '../../support/shell-settings.ts';
import { COSTLY_INPUTS, type CostlyInput } from './costly.ts';
import type { Cost } from './target.ts';

ignoreShellSettings();

const { values } = parseArgs({
  options: { only: { type: 'string', default: '' }, rounds: { type: 'string', default: '9' } },
});

const rows: object[] = [];
for (const over of ['http', 'host', 'websocket', 'nacos'] as const) {
  const attacks = COSTLY_INPUTS.filter((attack) => attack.over === over && attack.name.includes(values.only));
  if (attacks.length === 0) continue;
  const target = fork(new URL('target.ts', import.meta.url), [over]);
  const [ip] = (await once(target, 'message')) as [string];
  for (const attack of attacks) rows.push(await measure(attack, target, ip));
  target.disconnect();
}
console.table(rows);

/**
 * Sends an input repeatedly and returns its row of the results table. The first repetition is a warm-up, so
 * its time is discarded.
 */
async function measure({ name, over, send }: CostlyInput, target: ChildProcess, ip: string): Promise<object> {
  const costs: Cost[] = [];
  for (let round = 0; round <= Number(values.rounds); round++) {
    await sendCommand(target, 'begin');
    await send(ip);
    costs.push((await sendCommand(target, 'end')) as Cost);
  }
  const longest = costs
    .slice(1)
    .map(({ longestMs }) => longestMs)
    .sort((a, b) => a - b);
  return {
    over,
    attack: name,
    'event loop block, ms': longest[Math.floor(longest.length / 2)]?.toFixed(1),
    'at most': longest.at(-1)?.toFixed(1),
    'memory growth, MB': (Math.max(...costs.map(({ bytes }) => bytes)) / 1e6).toFixed(0),
  };
}

async function sendCommand(target: ChildProcess, command: string): Promise<unknown> {
  target.send(command);
  const [answer] = await once(target, 'message');
  return answer;
}
