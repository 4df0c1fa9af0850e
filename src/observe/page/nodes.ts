import type { HostMetrics, LinkMetrics, PeerMetrics, RaftMetrics } from '../../wire/metrics-reply.ts';
import type { MembersReport } from '../../wire/schedules.ts';
import { badge, find, html, patch, show, svg } from './dom.ts';
import { type Label, long, number, short, UNKNOWN } from './format.ts';
import { isServedByTransport } from './leader.ts';
import type { Report } from './report.ts';

const TREND_LENGTH = 60;

/** A host knows only the link to a peer, and a node has no link to itself. */
type Peer = Pick<LinkMetrics, 'ip'> & Partial<PeerMetrics> & { readonly isSelf?: boolean };

interface Cluster {
  readonly metrics: RaftMetrics | HostMetrics;
  readonly members: MembersReport;
  /** Undefined on a host. */
  readonly node: RaftMetrics | undefined;
  /** Only a leader contacts every peer. */
  readonly isLeading: boolean;
  readonly nowMs: number;
}

const trends = new Map<string, readonly number[]>();
let shown: Report | null = null;

/** Shows the table of peers. A replica has no peers, and a group does not report them. */
export function showNodes(report: Report): void {
  // Showing an answer twice would repeat its round trips in the trends.
  if (report === shown) return;
  shown = report;
  const { metrics, kind, nowMs } = report;
  find('nodes').hidden = metrics === undefined || kind === 'replica';
  if (metrics === undefined || kind === 'replica') return;
  const node = 'groups' in metrics ? undefined : metrics;
  const isLeading = 'groups' in metrics ? metrics.leads > 0 : metrics.isLeader;
  const members = report.members ?? metrics.health;
  const titles = ['Node', 'Role'];
  if (node !== undefined) titles.push('Term');
  if (node !== undefined && node.last.seq > 0) titles.push('Revision');
  if (isLeading) titles.push('Last response', 'Round trip', '');
  show('head', ...titles.map((title, at) => html('th', { scope: 'col', class: at > 1 ? 'n' : '' }, title)));
  const self = node === undefined ? [] : [{ ip: node.ip, state: node.state, term: node.term, isSelf: true }];
  show(
    'peers',
    ...[...self, ...metrics.peers].map((peer) => rowOf({ metrics, members, node, isLeading, nowMs }, peer)),
  );
  const advice = isServedByTransport(report) ? ' Its status page shows their response times.' : '';
  const isPartial = !isLeading && metrics.peers.length > 0 && node?.leader !== null;
  show('note', isPartial && `Only the leader contacts every node.${advice}`);
}

/** Leaves only the ids in the table. */
export function forgetPeers(): void {
  shown = null;
  for (const { cells } of find<HTMLTableSectionElement>('peers').rows) {
    const [, role, ...figures] = cells;
    patch(role as Element, [badge(UNKNOWN)]);
    for (const figure of figures) patch(figure, [figure.classList.contains('n') && '–']);
  }
}

function rowOf(cluster: Cluster, peer: Peer): Element {
  const { metrics, node, isLeading } = cluster;
  const { ip, isSelf = false, term = 0, roundTripMs = null, silentMs = null } = peer;
  const row = html(
    'tr',
    { 'data-key': ip },
    html('td', 'ip', ip, isSelf && ' ', isSelf && html('span', '', 'this node')),
    html('td', '', badge(roleOf(cluster, peer))),
  );
  if (node !== undefined)
    row.append(cell('term', (isSelf || isLeading || ip === node.leader) && String(term)));
  if (node !== undefined && node.last.seq > 0) row.append(cell('revision', revisionOf(node, peer)));
  if (!isLeading) return row;
  const isKnown = roundTripMs !== null && !isSilent(cluster, peer);
  const answered = (silentMs ?? 0) < metrics.leaderTimeoutMs ? 'just now' : `${long(silentMs ?? 0)} ago`;
  row.append(
    cell('last response', isKnown && answered),
    cell('round trip', isKnown && short(peer.smoothedRoundTripMs ?? roundTripMs)),
    html('td', 'trend', isKnown && drawTrend(ip, roundTripMs)),
  );
  return row;
}

function cell(label: string, text: string | false): Element {
  return html('td', { class: text === false ? 'n empty' : 'n', 'data-label': label }, text || '–');
}

/** Whether the leader has had no response from this peer for an election timeout. */
function isSilent({ metrics, node, isLeading, nowMs }: Cluster, { silentMs, isSelf }: Peer): boolean {
  return (
    isLeading && !isSelf && (silentMs ?? nowMs - (node?.leaderSinceMs ?? nowMs)) > metrics.leaderTimeoutMs
  );
}

function roleOf(cluster: Cluster, peer: Peer): Label {
  const { members, node, isLeading } = cluster;
  if (members.nonVoting.includes(peer.ip)) return ['cannot vote', 'bad'];
  if (members.missing.includes(peer.ip) || isSilent(cluster, peer)) return ['not responding', 'bad'];
  // Only a leader hears from every peer, so the others are known only through its report.
  const isKnown = peer.isSelf || isLeading || (node?.leader !== null && members.failuresTolerated !== null);
  if (!isKnown) return UNKNOWN;
  if (peer.ip === node?.leader) return ['leader', 'good'];
  if (node?.leader === null) return ['waiting', 'fair'];
  if (peer.isVoter === false) return ['observer', 'neutral'];
  if (peer.state === undefined) return ['responding', 'neutral'];
  const isCandidate = peer.state === 'CANDIDATE' && (peer.isSelf || isLeading);
  return isCandidate ? ['candidate', 'fair'] : ['follower', 'neutral'];
}

function revisionOf({ last, isLeader }: RaftMetrics, { matchSeq = null, isSelf }: Peer): string | false {
  if (isSelf) return number(last.seq);
  if (!isLeader || matchSeq === null) return false;
  const behind = last.seq - matchSeq;
  return behind === 0 ? number(matchSeq) : `${number(matchSeq)}, ${number(behind)} behind`;
}

/** Adds a round trip to the peer's trend, and draws the trend. */
function drawTrend(ip: string, roundTripMs: number): Element {
  const values = [...(trends.get(ip) ?? []), roundTripMs].slice(-TREND_LENGTH);
  trends.set(ip, values);
  const most = Math.max(...values) * 1.1 || 1;
  const points = values.map((value, at) => {
    const x = 90 - ((values.length - 1 - at) / (TREND_LENGTH - 1)) * 90;
    return `${x.toFixed(1)},${(21 - (value / most) * 20).toFixed(1)}`;
  });
  const line = svg('polyline', { points: points.join(' ') });
  return svg('svg', { class: 'trend', viewBox: '0 0 90 22', 'aria-hidden': 'true' }, line);
}
