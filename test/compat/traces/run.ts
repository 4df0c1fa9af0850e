import { readdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { check, type Report } from './check.ts';
import { readScenarios } from './format.ts';
import { RULES, type Rule } from './rules.ts';

/** How many of the steps with an undocumented difference from Nacos are printed. */
const SHOWN = 10;

/** The subset of the recordings that is checked into the repository. */
const SAMPLE = fileURLToPath(new URL('data/', import.meta.url));

const given = process.argv.slice(2);
const files = given.length > 0 ? given : readdirSync(SAMPLE).map((name) => SAMPLE + name);
const report = check(files.flatMap(readScenarios));
print(report);
if (given.length === 0) console.log("This was a sample. Other gzip'd recordings: npm run traces -- FILE...");
process.exitCode = report.unexplained === 0 && report.steps > 0 ? 0 : 1;

function print({ steps, identical, explained, unexplained, saves, byRule, mismatches }: Report): void {
  for (const mismatch of mismatches.slice(0, SHOWN)) console.log(mismatch);
  if (mismatches.length > SHOWN) console.log(`... and ${mismatches.length - SHOWN} more`);
  for (const [rule, text] of Object.entries(RULES)) {
    console.log(`${rule.padEnd(8)}${String(byRule.get(rule as Rule) ?? 0).padStart(6)}  ${text}`);
  }
  console.log(`${saves} steps saved their term and vote before sending (D4); Nacos saves neither`);
  console.log(`${steps} steps, ${identical} identical, ${explained} explained, ${unexplained} unexplained`);
}
