import type { HostMetrics, RaftMetrics } from '../../wire/metrics-reply.ts';
import type { View } from './answers.ts';
import { type Child, find, html, show } from './dom.ts';
import { type Label, moment, number, rough, UNKNOWN } from './format.ts';
import { describeMembers, isHealthOutdated, membersOf, troubledMembersOf } from './members.ts';
import { summarizeNoLeader } from './no-leader.ts';
import { healthTextOf, isHandingOver, type Report } from './report.ts';

/** Shows which instance the page describes, who leads, and the health of the cluster. */
export function showLeader({ report, nowMs, isOutdated }: View): void {
  show('ip', report.instance);
  if (isOutdated) forgetLeader(report);
  else showLeadership(report, nowMs);
}

function showLeadership(report: Report, nowMs: number): void {
  const { metrics } = report;
  showRole(roleOf(report));
  showHealth(report);
  showMembers(report);
  if (metrics !== undefined && 'groups' in metrics) showGroups(metrics);
  else showSingleLeader(report, metrics, nowMs);
}

/** Removes every claim about leadership, because the instance has stopped, or may have died since its last answer. */
function forgetLeader({ isRunning }: Report): void {
  showRole(isRunning ? UNKNOWN : ['stopped', 'bad']);
  show('leader', 'Unknown');
  find('leader').classList.remove('alarm');
  for (const id of ['since', 'health', 'next-step', 'members']) show(id);
  for (const id of ['diagnosis', 'lease']) find(id).hidden = true;
}

/**
 * Whether a transport serves this page. Only then do the peers serve it too, at their ids and under the same
 * path.
 */
export function isServedByTransport({ instance, kind }: Report): boolean {
  const url = `${location.protocol}//${instance}`;
  const isSamePort = URL.canParse(url) && new URL(url).port === location.port;
  return kind === 'node' && /\/ui\/?$/.test(location.pathname) && isSamePort;
}

function showRole([role, tone]: Label): void {
  show('state', role);
  find('state').className = `badge ${tone}`;
  document.title = `${find('ip').textContent} · ${role} · raftbeat`;
}

function showMembers(report: Report): void {
  const members = membersOf(report);
  const isFine = troubledMembersOf(members).length === 0 && members?.unknownReason === undefined;
  show('members', describeMembers(report));
  find('members').className = isFine ? 'small quiet' : 'small alarm';
}

function showHealth(report: Report): void {
  const { leader, metrics } = report;
  const text =
    isHealthOutdated(report) && leader === null ? 'Waiting for an election.' : healthTextOf(report);
  const summary = summarizeNoLeader(text);
  // A healthy follower's text would only repeat the heading.
  show('health', summary?.cause ?? (text !== `${leader} is the leader` && text));
  find('health').className = metrics?.health.ok || isHandingOver(report) ? 'small quiet' : 'small alarm';
  show('next-step', summary?.nextStep ?? '');
  find('diagnosis').hidden = !summary?.hasMore;
  show('diagnosis-text', text);
}

function roleOf(report: Report): Label {
  const { instance, leader, metrics } = report;
  if (isHandingOver(report)) return ['handing over', 'fair'];
  if (metrics !== undefined) {
    if ('groups' in metrics) return ['group host', 'neutral'];
    if ('standby' in metrics && metrics.standby === true) return ['standing by', 'neutral'];
    if (metrics.rejoining) return ['rejoining with an empty store', 'bad'];
    if (metrics.learning) return ['data lost, cannot vote', 'bad'];
    if (metrics.state === 'CANDIDATE') return ['candidate', 'fair'];
    if (metrics.state === 'LEADER')
      return metrics.isLeader ? ['leader', 'good'] : ['elected, no lease yet', 'fair'];
  }
  if (leader === null) return ['waiting for a leader', 'fair'];
  return metrics === undefined && leader === instance ? ['leader', 'good'] : ['follower', 'neutral'];
}

function showSingleLeader(report: Report, metrics: RaftMetrics | undefined, nowMs: number): void {
  const { leader } = report;
  const handsOver = isHandingOver(report);
  const holdsLease = handsOver || metrics?.isLeader === true;
  show('leader', leader !== null ? linkTo(leader, report) : handsOver ? 'Handing over' : 'No leader');
  find('leader').classList.toggle('alarm', leader === null && !handsOver);
  find('lease').hidden = metrics === undefined || !(holdsLease || isServedByTransport(report));
  if (metrics === undefined) return;
  const { term, leaderSinceMs: sinceMs } = metrics;
  const since =
    leader === null || sinceMs === null ? '' : ` since ${moment(sinceMs)}, for ${rough(nowMs - sinceMs)}`;
  // A replica's term starts at the Unix time, so it tells an operator nothing.
  show('since', report.kind === 'replica' ? since && `Leading${since}` : `Term ${term}${since}`);
  showLease(metrics, holdsLease, leader === null ? 'none' : 'see the leader’s page');
}

function showGroups(metrics: HostMetrics): void {
  const { groups, leads, leaderless } = metrics;
  show('leads', 'Groups');
  show('leader', `${number(groups - leaderless)} of ${number(groups)} have a leader`);
  find('leader').classList.toggle('alarm', leaderless > 0);
  show('lease-name', 'Shortest lease left');
  find('lease').hidden = false;
  showLease(metrics, leads > 0, 'none');
}

function linkTo(id: string, report: Report): Child {
  const href = `${location.protocol}//${id}${location.pathname}${location.search}`;
  const isAddress = /^[^\s/?#@\\]+:\d+$/.test(id) && URL.canParse(href);
  return isAddress && id !== report.instance && isServedByTransport(report) ? html('a', { href }, id) : id;
}

function showLease(metrics: RaftMetrics | HostMetrics, isHeld: boolean, otherwise: string): void {
  const { leaseLeftMs: leftMs, leaderTimeoutMs: timeoutMs } = metrics;
  const { style } = find('lease-bar');
  const share = leftMs === null ? 1 : Math.min(1, leftMs / timeoutMs);
  style.width = `${isHeld ? share * 100 : 0}%`;
  style.background = share < 0.25 ? 'var(--bad)' : share < 0.5 ? 'var(--fair)' : 'var(--good)';
  const left =
    leftMs === null ? 'does not expire' : `${number(Math.round(leftMs))} of ${number(timeoutMs)} ms`;
  show('lease-left', isHeld ? left : otherwise);
}
