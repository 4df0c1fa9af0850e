import { Counter, type OpenMetricsContentType, Registry } from 'prom-client';
import { exportToPrometheus } from 'raftbeat/prometheus';
import { expect, test } from 'vitest';
import { ERROR_CODES } from '../../../src/observe/error-codes.ts';
import { A, H } from '../../support/constants.ts';
import { NodeCluster } from '../../support/virtual/node-cluster.ts';
import { ALONE, FOLLOWER, HOST, LEADER, telling } from '../../support/virtual/watched.ts';

/** Returns the scrape output without comment lines. */
async function scraped(...watched: Parameters<typeof telling>[0][]): Promise<readonly string[]> {
  const registry = new Registry();
  exportToPrometheus(watched.map((each) => telling(each)) as never, registry);
  return lines(await registry.metrics());
}

function lines(text: string): readonly string[] {
  return text.split('\n').filter((line) => line !== '' && !line.startsWith('#'));
}

test("the Prometheus exporter reports a leader's metrics with escaped labels and with durations in seconds", async () => {
  expect(await scraped(LEADER)).toEqual([
    'raftbeat_running{ip="a:1"} 1',
    'raftbeat_leader{ip="a:1"} 1',
    'raftbeat_leader_known{ip="a:1"} 1',
    'raftbeat_failures_tolerated{ip="a:1"} 0',
    'raftbeat_term{ip="a:1"} 6',
    'raftbeat_lease_left_seconds{ip="a:1"} 0.425',
    'raftbeat_rejoining{ip="a:1"} 0',
    'raftbeat_learning{ip="a:1"} 0',
    'raftbeat_leader_changes_total{ip="a:1"} 3',
    'raftbeat_elections_begun_total{ip="a:1"} 2',
    'raftbeat_elections_won_total{ip="a:1"} 1',
    'raftbeat_leaderships_lost_total{ip="a:1"} 1',
    'raftbeat_requests_sent_total{ip="a:1",type="beat",outcome="answered"} 40',
    'raftbeat_requests_sent_total{ip="a:1",type="beat",outcome="refused"} 1',
    'raftbeat_requests_sent_total{ip="a:1",type="beat",outcome="timed_out"} 2',
    'raftbeat_requests_sent_total{ip="a:1",type="beat",outcome="failed"} 3',
    'raftbeat_requests_sent_total{ip="a:1",type="vote",outcome="answered"} 0',
    'raftbeat_requests_sent_total{ip="a:1",type="vote",outcome="refused"} 0',
    'raftbeat_requests_sent_total{ip="a:1",type="vote",outcome="timed_out"} 0',
    'raftbeat_requests_sent_total{ip="a:1",type="vote",outcome="failed"} 0',
    'raftbeat_requests_received_total{ip="a:1",type="beat",outcome="answered"} 0',
    'raftbeat_requests_received_total{ip="a:1",type="beat",outcome="refused"} 0',
    'raftbeat_requests_received_total{ip="a:1",type="vote",outcome="answered"} 5',
    'raftbeat_requests_received_total{ip="a:1",type="vote",outcome="refused"} 6',
    'raftbeat_requests_received_total{ip="a:1",type="unknown",outcome="answered"} 0',
    'raftbeat_requests_received_total{ip="a:1",type="unknown",outcome="refused"} 7',
    'raftbeat_round_trip_seconds{ip="a:1",peer="b:1"} 0.0015',
    'raftbeat_peer_silence_seconds{ip="a:1",peer="b:1"} 0.07',
    'raftbeat_peer_behind{ip="a:1",peer="b:1"} 0',
    'raftbeat_peer_behind{ip="a:1",peer="c\\"\\n\\\\:1"} 9',
    'raftbeat_revision{ip="a:1"} 12',
    'raftbeat_datums{ip="a:1"} 14',
    'raftbeat_writes_total{ip="a:1",outcome="ok"} 15',
    'raftbeat_writes_total{ip="a:1",outcome="BUSY"} 0',
    'raftbeat_writes_total{ip="a:1",outcome="CONFLICT"} 16',
    'raftbeat_writes_total{ip="a:1",outcome="NO_LEADER"} 0',
    'raftbeat_writes_total{ip="a:1",outcome="OUTCOME_UNKNOWN"} 0',
    'raftbeat_writes_total{ip="a:1",outcome="TOO_LARGE"} 0',
    'raftbeat_reads_total{ip="a:1",outcome="ok"} 17',
    'raftbeat_reads_total{ip="a:1",outcome="NO_LEADER"} 0',
    'raftbeat_reads_total{ip="a:1",outcome="TIMEOUT"} 0',
    'raftbeat_reads_total{ip="a:1",outcome="UNREACHABLE"} 0',
    'raftbeat_calls_waiting{ip="a:1"} 11',
    'raftbeat_queue_length{ip="a:1"} 10',
    'raftbeat_saves_total{ip="a:1"} 8',
    'raftbeat_save_time_seconds_total{ip="a:1"} 0.024',
    'raftbeat_save_longest_seconds{ip="a:1"} 0.009',
    ...ERROR_CODES.map(
      (code) => `raftbeat_errors_total{ip="a:1",code="${code}"} ${code === 'LISTENER_FAILED' ? 4 : 0}`,
    ),
    'raftbeat_jobs{ip="a:1"} 0',
    'raftbeat_job_faults{ip="a:1",state="failed"} 0',
    'raftbeat_job_faults{ip="a:1",state="retrying"} 0',
    'raftbeat_job_faults{ip="a:1",state="hung"} 0',
    'raftbeat_leased_runs{ip="a:1"} 0',
  ]);
});

test("a follower's Prometheus metrics include no per-peer series", async () => {
  const text = await scraped(FOLLOWER);
  expect(text).toContain('raftbeat_leader{ip="b:1"} 0');
  expect(text).toContain('raftbeat_lease_left_seconds{ip="b:1"} 0');
  expect(text.filter((line) => line.includes('peer='))).toEqual([]);
});

test('in a single-node cluster, the Prometheus exporter omits the remaining lease time', async () => {
  const text = await scraped(ALONE);
  expect(text).toContain('raftbeat_leader{ip="a:1"} 1');
  expect(text.filter((line) => line.includes('lease_left'))).toEqual([]);
});

test("a RaftHost's Prometheus metrics include the number of groups and per-peer series", async () => {
  const text = await scraped(HOST);
  expect(text).toContain('raftbeat_groups{ip="h:1"} 20');
  expect(text).toContain('raftbeat_groups_led{ip="h:1"} 7');
  expect(text).toContain('raftbeat_round_trip_seconds{ip="h:1",peer="i:1"} 0.0015');
  expect(text.filter((line) => /_(leader|term|datums|writes_total)\{/.test(line))).toEqual([]);
});

test('when nodes share a Prometheus registry, the `ip` label distinguishes their metrics', async () => {
  const text = await scraped(LEADER, FOLLOWER, HOST);
  expect(text.filter((line) => line.startsWith('raftbeat_running'))).toEqual([
    'raftbeat_running{ip="a:1"} 1',
    'raftbeat_running{ip="b:1"} 1',
    'raftbeat_running{ip="h:1"} 1',
  ]);
});

test('the Prometheus exporter removes the per-peer series when a leader becomes a follower', async () => {
  let metrics = LEADER;
  const registry = new Registry();
  exportToPrometheus({ metrics: () => metrics }, registry);
  expect(lines(await registry.metrics()).filter((line) => line.includes('peer='))).not.toEqual([]);
  metrics = FOLLOWER;
  expect(lines(await registry.metrics()).filter((line) => line.includes('peer='))).toEqual([]);
});

test("all values in a Prometheus scrape come from a single read of the node's metrics", async () => {
  let reads = 0;
  const registry = new Registry();
  const metrics = () => ({ ...LEADER, term: ++reads, leaderChanges: reads });
  exportToPrometheus({ metrics }, registry);
  for (const read of [1, 2]) {
    const text = await registry.metrics();
    expect(text).toContain(`raftbeat_term{ip="a:1"} ${read}\n`);
    expect(text).toContain(`raftbeat_leader_changes_total{ip="a:1"} ${read}\n`);
  }
});

test('the names and units of the metrics follow Prometheus conventions', async () => {
  const registry = new Registry();
  exportToPrometheus([telling(LEADER), telling(HOST)], registry);
  const metrics = await registry.getMetricsAsJSON();
  expect(metrics).toHaveLength(39);
  for (const { name, type, help } of metrics) {
    expect(name).toMatch(/^raftbeat_[a-z]+(_[a-z]+)*$/);
    expect(name.endsWith('_total')).toBe(String(type) === 'counter');
    expect(name).not.toMatch(/_(ms|milliseconds|count|sum|bucket|gauge|counter)(_|$)/);
    expect(help).toMatch(/^[A-Z].*\.$/);
  }
});

test("stopping the Prometheus exporter leaves the application's own metrics registered", async () => {
  const registry = new Registry();
  new Counter({ name: 'mine_total', help: 'Mine.', registers: [registry] });
  const end = exportToPrometheus(telling(LEADER), registry);
  end();
  expect(lines(await registry.metrics())).toEqual(['mine_total 0']);
  exportToPrometheus(telling(LEADER), registry)();
});

test('when a node is elected, the Prometheus metric `raftbeat_leader` changes from 0 to 1', async () => {
  const cluster = new NodeCluster([A]);
  const registry = new Registry();
  exportToPrometheus(cluster.node(A), registry);
  expect(lines(await registry.metrics())).toContain('raftbeat_leader{ip="a:1"} 0');
  await cluster.elect();
  await cluster.advance(H);
  expect(lines(await registry.metrics())).toContain('raftbeat_leader{ip="a:1"} 1');
});

test('the Prometheus exporter reports the last success, next run and attempts of each schedule', async () => {
  expect((await scraped(HOST)).filter((line) => line.startsWith('raftbeat_schedule'))).toEqual([
    'raftbeat_schedule_last_success_timestamp_seconds{ip="h:1",schedule="eu/<b>report</b>"} 1700017202',
    'raftbeat_schedule_next_run_timestamp_seconds{ip="h:1",schedule="eu/<b>report</b>"} 1700103600',
    'raftbeat_schedule_next_run_timestamp_seconds{ip="h:1",schedule="eu/new"} 1700092800',
    'raftbeat_schedule_oldest_due_timestamp_seconds{ip="h:1",schedule="eu/<b>report</b>"} 1700103600',
    'raftbeat_schedule_last_duration_seconds{ip="h:1",schedule="eu/<b>report</b>"} 1',
    'raftbeat_schedule_attempts_total{ip="h:1",schedule="eu/<b>report</b>",outcome="succeeded"} 1',
    'raftbeat_schedule_attempts_total{ip="h:1",schedule="eu/<b>report</b>",outcome="failed"} 1',
    'raftbeat_schedule_attempts_total{ip="h:1",schedule="eu/<b>report</b>",outcome="interrupted"} 0',
    'raftbeat_schedule_lost_run{ip="h:1",schedule="eu/<b>report</b>"} 0',
    'raftbeat_schedule_lost_run{ip="h:1",schedule="eu/new"} 0',
  ]);
});

test('the Prometheus exporter also works with an OpenMetrics registry', async () => {
  const registry = new Registry<OpenMetricsContentType>();
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
  const end = exportToPrometheus(telling(LEADER), registry);
  expect(lines(await registry.metrics())).toEqual(await scraped(LEADER));
  end();
  expect(lines(await registry.metrics())).toEqual([]);
});

test("a RaftHost's Prometheus metrics show whether every group has a leader", async () => {
  expect(await scraped(HOST)).toContain('raftbeat_leader_known{ip="h:1"} 1');
  expect(await scraped({ ...HOST, leaderless: 1 })).toContain('raftbeat_leader_known{ip="h:1"} 0');
});

test('a lost run is exported if only the stored state, or only the list of faults, has it', async () => {
  const schedules = (HOST.schedules ?? []).map((status) =>
    status.name === 'eu/new' ? status : { ...status, lostRuns: { firstMs: 1, lastMs: 1 } },
  );
  const jobFaults = [{ state: 'failed', message: 'gave up', schedule: 'eu/new' }] as const;
  const lines = await scraped({ ...HOST, schedules, health: { ...HOST.health, jobFaults } });
  expect(lines.filter((line) => /^raftbeat_schedule_lost_run.* 1$/.test(line))).toHaveLength(2);
});
