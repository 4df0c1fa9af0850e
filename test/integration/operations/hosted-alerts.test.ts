// Runs the shipped alert rules under the limits of an OpenTelemetry Collector and of hosted Prometheus services.
import { readFileSync } from 'node:fs';
import { Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { describe, expect, test } from 'vitest';
import { readDocument } from '../../docs/documents.ts';
import { isInstalled } from '../../support/debian.ts';
import { START } from '../../support/schedules/schedule-cluster.ts';
import { type Instance, Service } from '../../support/schedules/service.ts';
import { RULES, Scrapes } from './scrapes.ts';

const hasPromtool = await isInstalled('promtool', 'prometheus');

/** Imitates a Collector, which serves the last values of an instance for five minutes after its last push. */
class Collected {
  readonly service = new Service('replicas', { leaderTimeoutMs: 5_000, handoverMs: 5_000 });
  readonly scrapes = new Scrapes(30);
  readonly #pushed = new Map<Instance, { registry: Registry; text: string; atMs: number }>();

  async run(minutes: number): Promise<void> {
    const { world } = this.service;
    for (let count = 0; count < 2 * minutes; count++) {
      await world.advance(30_000);
      for (const instance of this.service.instances) await this.push(instance);
      const served = [...this.#pushed.values()].filter(({ atMs }) => world.now - atMs <= 300_000);
      await this.scrapes.add({ metrics: async () => served.map(({ text }) => text).join('\n') });
    }
  }

  async push(instance: Instance): Promise<void> {
    const registry = this.#pushed.get(instance)?.registry ?? new Registry();
    if (!this.#pushed.has(instance)) exportToPrometheus(instance.process, registry);
    this.#pushed.set(instance, { registry, text: await registry.metrics(), atMs: this.service.world.now });
  }
}

function asTheManualSays(rules: string): string {
  const advice = /set `(for: \w+)` on (\w+) and (\w+)/.exec(readDocument('src/docs/monitoring.md').text);
  const [, wait, ...alerts] = advice ?? [];
  return rules.replaceAll(new RegExp(`(alert: (?:${alerts.join('|')})\\n.*?)for: 1m`, 'gs'), `$1${wait}`);
}

describe.runIf(hasPromtool)("behind a Collector, the manual's change to the rules", () => {
  test.each([
    ['NoLeader', false],
    ['MemberStopped', true],
  ])('keeps a deploy from firing %s (last push after stop(): %s)', async (alert, pushesAtExit) => {
    const collected = new Collected();
    const { service, scrapes } = collected;
    await collected.run(2);
    for (const old of [...service.followers, service.leader]) {
      service.launch(`new-${old.ip}`);
      await service.stop(old);
      if (pushesAtExit) await collected.push(old);
      await collected.run(1);
    }
    await collected.run(9);
    await scrapes.expectAlerts([`alertname="${alert}"`]);
    await scrapes.expectAlerts([], '1d', asTheManualSays);
  });

  test('still reports that there is no leader', async () => {
    const collected = new Collected();
    await collected.run(2);
    for (const instance of collected.service.instances) instance.isDisconnected = true;
    await collected.run(9);
    await collected.scrapes.expectAlerts(['alertname="NoLeader"'], '1m', asTheManualSays);
  });
});

test('no rule looks back 32 days or more', () => {
  const hoursOf: Record<string, number> = { s: 1 / 3_600, m: 1 / 60, h: 1, d: 24, w: 168, y: 8_760 };
  const ranges = [...readFileSync(RULES, 'utf8').matchAll(/\[(\w+)[:\]]/g)].map(([, range = '']) =>
    [...range.matchAll(/(\d+)(\D)/g)].reduce(
      (sum, [, count, unit]) => sum + Number(count) * hoursOf[unit!]!,
      0,
    ),
  );
  expect(Math.max(...ranges)).toBeLessThan(32 * 24);
});

test.runIf(hasPromtool)(
  'a slow monthly run fires no alert after an idle month that gained an hour',
  async () => {
    // In hours. September's run took six, October's has nothing to do, and November's takes six again.
    const [october, duration] = [3, 6];
    const november = october + 31 * 24 + 1;
    const timestamp = (hour: number) => START / 1_000 + hour * 3_600;
    const scrapes = new Scrapes(3_600);
    for (let hour = 1; hour < november + duration; hour++) {
      const [lastSuccess, due, seconds] =
        hour < october ? [-700, october, duration * 3_600] : [october, november, 0];
      const lines = [
        'raftbeat_leader{ip="a"} 1',
        `raftbeat_schedule_last_success_timestamp_seconds{schedule="monthly"} ${timestamp(lastSuccess)}`,
        `raftbeat_schedule_oldest_due_timestamp_seconds{schedule="monthly"} ${timestamp(due)}`,
        `raftbeat_schedule_last_duration_seconds{schedule="monthly"} ${seconds}`,
      ];
      await scrapes.add({ metrics: async () => lines.join('\n') });
    }
    await scrapes.expectAlerts([]);
    const alert = 'alertname="ScheduleNotSucceeding",schedule="monthly"';
    await scrapes.expectAlerts([alert], '1d', (rules) => rules.replace('[31d23h]', '[31d]'));
  },
);
