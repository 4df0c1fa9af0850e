import type { HostMetrics, LeaderChange, RaftMetrics } from '../../wire/metrics-reply.ts';
import type { MembersReport } from '../../wire/schedules.ts';
import { find, html, show } from './dom.ts';
import { count, moment, number, short } from './format.ts';
import { troubledMembersOf } from './members.ts';
import type { Report } from './report.ts';

/** Shows the instance's counters and the leader changes that it has seen. */
export function showStatistics({ metrics, members, kind }: Report): void {
  find('history').hidden = metrics === undefined || 'groups' in metrics;
  if (metrics === undefined) return;
  const { leaderChanges, electionsWon, electionsBegun, errors } = metrics;
  const elections = `${number(electionsWon)} of ${count(electionsBegun, 'election')} won by this instance`;
  const codes = Object.entries(errors).map(([code, times]) => `${code} ${number(times)}`);
  show(
    'tiles',
    ...tilesOfCluster(metrics, members ?? metrics.health),
    tile('Leader changes', leaderChanges, elections),
    ...(kind === 'replica' ? [] : tilesOfWork(metrics)),
    tile('Errors', sum(errors), codes.join(', ') || 'none', codes.length > 0),
  );
  if ('groups' in metrics) return;
  const changes = metrics.changes.toReversed().map(itemOf);
  show('changes', ...changes, changes.length === 0 && html('li', 'quiet', 'none yet'));
}

/** The style hides these tiles while the page is stale. */
function tilesOfCluster(
  metrics: RaftMetrics | HostMetrics,
  members: MembersReport,
): readonly (Element | false)[] {
  const spare = members.failuresTolerated ?? metrics.health.failuresTolerated;
  const isBad = spare === 0 && (!metrics.health.ok || troubledMembersOf(members).length > 0);
  return [
    spare !== null && tile('Failures tolerated', spare, 'voters that can still fail', isBad),
    'groups' in metrics && tile('Groups', metrics.groups, `${number(metrics.leads)} led by this host`),
  ];
}

function tilesOfWork(metrics: RaftMetrics | HostMetrics): readonly Element[] {
  const { saves } = metrics;
  const sent = metrics.sent.beat ?? metrics.sent.beats ?? { answered: 0 };
  const heard = metrics.received.beat ?? metrics.received.beats ?? { refused: 0 };
  const outbound = `${number(sum(sent))} sent, ${number(sum(sent) - sent.answered)} failed`;
  const inbound = `${number(sum(heard))} received, ${number(heard.refused)} rejected`;
  const times = `mean ${short(saves.totalMs / saves.count)}, max ${short(saves.longestMs)}`;
  const tiles = [
    tile('Heartbeats', sum(sent) + sum(heard), `${outbound}; ${inbound}`),
    tile('Store writes', saves.count, saves.count === 0 ? 'none yet' : times),
  ];
  if ('groups' in metrics || (metrics.last.seq === 0 && metrics.datums === 0)) return tiles;
  const { datums, committed, callsWaiting, writes } = metrics;
  const ok = writes.ok ?? 0;
  return [
    ...tiles,
    tile('Keys', datums, `revision ${number(committed.seq)}, ${count(callsWaiting, 'pending call')}`),
    tile('Writes from this node', ok, `${number(sum(writes) - ok)} failed`),
  ];
}

function tile(name: string, value: number, text: string, isBad = false): Element {
  return html(
    'div',
    { class: isBad ? 'card bad' : 'card', 'data-key': name },
    html('span', 'quiet small', name),
    html('b', '', number(value)),
    html('span', 'quiet small', text),
  );
}

function itemOf({ atMs, leader, term }: LeaderChange): Element {
  const text =
    leader === null ? `the leader of term ${term} was lost` : `${leader} became leader in term ${term}`;
  return html('li', { 'data-key': atMs }, html('span', 'quiet num', moment(atMs)), html('span', '', text));
}

function sum(tally: object): number {
  return Object.values(tally).reduce((total, value) => total + value, 0);
}
