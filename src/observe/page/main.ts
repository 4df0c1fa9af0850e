import { runningAttemptOf } from '../../wire/attempts.ts';
import { afterEachAction } from './actions.ts';
import { Answers, type View } from './answers.ts';
import { Backoff, POLL_MS } from './backoff.ts';
import { find, show } from './dom.ts';
import { fetchReport } from './fetch-report.ts';
import { long, moment } from './format.ts';
import { showJobs } from './jobs.ts';
import { showLeader } from './leader.ts';
import { forgetPeers, showNodes } from './nodes.ts';
import type { Report } from './report.ts';
import { showSchedules } from './schedule-list.ts';
import { hasToken, setToken } from './server.ts';
import { showStatistics } from './statistics.ts';

/** Longer than a few polls, so that one dead instance behind a load balancer does not make the page blink. */
const GRACE_MS = 3_000;
/** A follower shows the effect of an action only once it has heard from its leader. */
const FOLLOWER_LAG_MS = 2_000;

const answers = new Answers();
const backoff = new Backoff();
let updatedAtMs: number | null = null;
let polls = 0;
let pollTimer: ReturnType<typeof setTimeout> | undefined;
let staleTimer: ReturnType<typeof setTimeout> | undefined;
/** Null before the first answer, and while the page is stale. */
let liveView: View | null = null;
let failure: string | null = null;
let isBlockedByPolicy = false;

/** Polls until the user has to enter the token or to sign in. A call replaces the poll that is waiting or in progress. */
async function poll(): Promise<void> {
  clearTimeout(pollTimer);
  const turn = ++polls;
  if (document.hidden) return rest();
  const startedAtMs = performance.now();
  const reply = await fetchReport();
  if (turn !== polls) return;
  if (!reply.ok && reply.kind === 'token') return askForToken();
  find('login').hidden = true;
  if (reply.ok) return accept(reply.body, startedAtMs);
  const delayMs = backoff.afterFailure(reply);
  if (delayMs < Infinity) pollTimer = setTimeout(poll, delayMs);
  // A stored token would replace the browser's Basic credentials after the reload, too.
  if (reply.status === 401) setToken(null);
  failure = reply.message;
  if (liveView === null || reply.kind !== 'outage') showStale();
}

/** Polls ahead of time. A rate limiter may refuse that so soon after an action, so a failure does not count. */
async function pollEarly(): Promise<void> {
  const turn = polls;
  const startedAtMs = performance.now();
  const reply = await fetchReport();
  if (!reply.ok || turn !== polls) return;
  polls++;
  accept(reply.body, startedAtMs);
}

function accept(report: Report, startedAtMs: number): void {
  const intervalMs = backoff.afterSuccess();
  clearTimeout(pollTimer);
  pollTimer = setTimeout(poll, startedAtMs + intervalMs - performance.now());
  failure = null;
  render(report, intervalMs);
}

/** Waits until the tab is visible. The old data stays dimmed until the next answer. */
function rest(): void {
  if (liveView !== null) showConnection('lost', 'connecting', '');
  markStale();
  document.addEventListener('visibilitychange', poll, { once: true });
}

function render(report: Report, intervalMs: number): void {
  const view = answers.add(report, performance.now());
  draw(view);
  find('data').hidden = false;
  const pace = intervalMs > POLL_MS ? `slowed down, updates every ${long(intervalMs)}` : 'live';
  if (view.report.isRunning) showConnection('live', pace, '');
  else showConnection('lost', 'stopped', describeStopped(view.report));
  updatedAtMs = Date.now();
  liveView = view;
  clearTimeout(staleTimer);
  staleTimer = setTimeout(showStale, intervalMs + GRACE_MS);
}

/** `stop()` may be waiting for a run, so the process is not necessarily safe to kill. */
function describeStopped({ instance, schedules }: Report): string {
  const hasRun = schedules.some((schedule) => runningAttemptOf(schedule)?.instance === instance);
  const caution = hasRun ? ' It may still be finishing a scheduled run.' : '';
  return `${instance} has stopped, so it does not know the state of the cluster.${caution}`;
}

function draw(view: View): void {
  showLeader(view);
  showJobs(view);
  showSchedules(view);
  showNodes(view.report);
  if (view.isOutdated) forgetPeers();
  showStatistics(view.report);
}

/** Withdraws what holds only for the moment, such as who leads. */
function markStale(): void {
  clearTimeout(staleTimer);
  if (liveView !== null) draw({ ...liveView, isOutdated: true });
  liveView = null;
}

function showStale(): void {
  markStale();
  const age = updatedAtMs === null ? '' : ` The page shows the state at ${moment(updatedAtMs)}.`;
  const reason = isBlockedByPolicy
    ? 'a Content-Security-Policy blocks the page’s requests; exempt this path from the policy that your proxy adds'
    : (failure ?? 'the server is not responding');
  showConnection('lost', 'not updating', `Cannot update: ${reason}.${age}`);
}

function showConnection(state: 'live' | 'lost' | 'locked', text: string, banner: string): void {
  find('link').className = `right ${state}`;
  show('link-text', text);
  find('banner').hidden = banner === '';
  show('banner', banner);
  find('data').classList.toggle('stale', state === 'lost');
}

function askForToken(): void {
  markStale();
  showConnection('locked', 'not signed in', '');
  const inUrl =
    new URLSearchParams(location.search).has('token') &&
    'The token in the URL was not accepted. Enter it here.';
  show('login-error', hasToken() ? 'The token was not accepted.' : inUrl);
  setToken(null);
  find('data').hidden = true;
  find('login').hidden = false;
  find('token').focus();
}

find('login').addEventListener('submit', (event) => {
  event.preventDefault();
  // A token is set only while it is being checked. A second submission would replace it with the empty field.
  if (hasToken()) return;
  const field = find<HTMLInputElement>('token');
  setToken(field.value.trim());
  field.value = '';
  void poll();
});

document.addEventListener('securitypolicyviolation', ({ effectiveDirective, disposition, blockedURI }) => {
  const isOwnRequest = effectiveDirective === 'connect-src' && blockedURI.startsWith(location.origin);
  if (!isOwnRequest || disposition !== 'enforce') return;
  isBlockedByPolicy = true;
  showStale();
});

afterEachAction(() => {
  void pollEarly();
  setTimeout(pollEarly, FOLLOWER_LAG_MS);
});
find('blocked').remove();
show('link-text', 'connecting');
void poll();
