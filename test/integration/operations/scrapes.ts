// Runs the shipped alert rules on what the exporter has reported.
import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import type { Registry } from 'prom-client';
import { expect, onTestFinished } from 'vitest';
import { START } from '../../support/schedules/schedule-cluster.ts';

export const RULES: string = fileURLToPath(
  new URL('../../../examples/deployment/alerts.yaml', import.meta.url),
);

/** The scrapes of one test. The first is taken one interval after the start of virtual time. */
export class Scrapes {
  readonly #seconds: number;
  readonly #all: Map<string, number>[] = [];

  constructor(intervalSeconds: number) {
    this.#seconds = intervalSeconds;
  }

  async add(...registries: readonly Pick<Registry, 'metrics'>[]): Promise<void> {
    const scrape = new Map<string, number>();
    const text = (await Promise.all(registries.map((registry) => registry.metrics()))).join('\n');
    for (const [, name = '', labels, value] of text.matchAll(/^(\w+)\{(.*)\} (\S+)$/gm)) {
      // The clock of promtool starts at 0.
      const offset = name.includes('timestamp') ? START / 1_000 + this.#seconds : 0;
      scrape.set(`${name}{job="billing",${labels}}`, Number(value) - offset);
    }
    this.#all.push(scrape);
  }

  /** Expects that exactly the alerts with these labels have fired within `period`. `edit` changes the rules. */
  async expectAlerts(
    labels: readonly string[],
    period = '1d',
    edit = (rules: string) => rules,
  ): Promise<void> {
    const names = new Set(this.#all.flatMap((scrape) => [...scrape.keys()]));
    const scenario = {
      interval: `${this.#seconds}s`,
      input_series: [...names].map((series) => ({
        series,
        values: this.#all.map((scrape) => scrape.get(series) ?? 'stale').join(' '),
      })),
      promql_expr_test: [
        {
          expr: `max by (alertname, schedule, code) (max_over_time(ALERTS{alertstate="firing"}[${period}]))`,
          eval_time: `${(this.#all.length - 1) * this.#seconds}s`,
          exp_samples: labels.map((each) => ({ labels: `{${each}}`, value: 1 })),
        },
      ],
    };
    const folder = await mkdtemp(join(tmpdir(), 'raftbeat-alerts-'));
    onTestFinished(() => rm(folder, { recursive: true }));
    const file = join(folder, 'test.json');
    const rules = join(folder, 'rules.yaml');
    await writeFile(rules, edit(await readFile(RULES, 'utf8')));
    // On a real server, the rules are not evaluated in step with the scrapes.
    const interval = { evaluation_interval: `${this.#seconds < 60 ? this.#seconds - 1 : this.#seconds}s` };
    await writeFile(file, JSON.stringify({ rule_files: [rules], ...interval, tests: [scenario] }));
    const { stdout } = await promisify(execFile)('promtool', ['test', 'rules', file]);
    expect(stdout).toContain('SUCCESS');
  }
}
