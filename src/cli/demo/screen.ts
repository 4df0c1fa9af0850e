import { styleText } from 'node:util';
import type { DemoCluster, Member } from './cluster.ts';
import type { Step } from './ledger.ts';

const HEAD = `${'ip'.padEnd(17)}${'state'.padEnd(11)}steps: ■ done, □ running, × killed or rejected`;
const STEPS_AT = 30;
const MARKS = { begun: '□', done: '■', refused: '×', cut: '×' } as const;

/**
 * Returns a function that prints a log line. On a TTY, each call also redraws the table of members
 * and steps below the log.
 */
export function openScreen({ members, ledger }: DemoCluster): (line?: string) => void {
  let rowsDrawn = 0;
  return (line) => {
    const time = (performance.now() / 1000).toFixed(2).padStart(6);
    const logLine = line === undefined ? '' : `${time} s  ${line}\n`;
    if (!process.stdout.isTTY) {
      process.stdout.write(logLine);
      return;
    }
    // Truncate rows, because a wrapped row would not be erased completely on the next redraw.
    const width = process.stdout.columns || 80; // Some terminals report 0.
    const steps = ledger.steps.slice(-Math.max(1, width - STEPS_AT));
    const head = styleText('dim', `  ${HEAD}`.slice(0, width));
    const table = ['', head, ...members.map((member) => rowOf(member, steps, width)), ''];
    const erased = rowsDrawn === 0 ? '' : `\x1b[${rowsDrawn}A\x1b[J`;
    process.stdout.write(`${erased}${logLine}${table.join('\n')}\n`);
    rowsDrawn = table.length;
  };
}

/** Formats a member's row of the table. Each step has its own column, so that the rows form a timeline. */
function rowOf(member: Member, steps: readonly Step[], width: number): string {
  const state = stateOf(member);
  const marks = steps.map(({ ip, outcome }) => (ip === member.ip ? MARKS[outcome] : ' ')).join('');
  const color = state === 'LEADER' ? 'green' : state === 'exited' || state === 'paused' ? 'red' : 'reset';
  return styleText(color, `  ${member.ip.padEnd(17)}${state.padEnd(11)}${marks}`.slice(0, width));
}

function stateOf({ process, injectedSignal, report }: Member): string {
  if (process === null) return 'exited';
  return injectedSignal === 'SIGSTOP' ? 'paused' : (report?.state ?? 'starting');
}
