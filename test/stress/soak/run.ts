// Checks each transport for resource leaks under writes and leader changes.
// node test/stress/soak/run.ts [--minutes N] [--json FILE]
// `--minutes 0` only checks that the command works. It ends while the heap is still warming up, so it judges no trend.
import { writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { ignoreShellSettings } from '../../support/shell-settings.ts';
import { rises } from './slope.ts';
import { type SoakResult, soak } from './soak.ts';

ignoreShellSettings();

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '120' }, json: { type: 'string' } },
});
const ms = Number(values.minutes) * 60_000;
const results = await Promise.all(
  (['http', 'websocket'] as const).map((transport) => soak({ ms, transport })),
);
for (const result of results) print(result);
if (values.json !== undefined) writeFileSync(values.json, `${JSON.stringify(results)}\n`);
const rising = results.flatMap(({ slopes }) => slopes.filter(rises));
console.log(
  `soak: ${values.minutes} minutes, ${ms === 0 ? 'too short for a trend' : `${rising.length} growing metrics`}`,
);
process.exitCode = rising.length === 0 || ms === 0 ? 0 : 1;

function print({ transport, writes, elections, slopes }: SoakResult): void {
  console.log(`${transport}: ${writes} writes, ${elections} elections`);
  if (ms === 0) return;
  for (const slope of slopes) {
    const { peer, of, mean, perHour, error } = slope;
    const figures = `${format(perHour)} +- ${format(error)} per hour, mean ${format(mean)}`;
    console.log(`  peer ${peer}, ${of}: ${figures}${rises(slope) ? ': GROWS' : ''}`);
  }
}

function format(number: number): string {
  return number.toLocaleString('en', { maximumSignificantDigits: 4 });
}
