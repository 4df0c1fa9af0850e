import { Answers } from './answers.js';
import { find, show } from './dom.js';
import { moment } from './format.js';
import { showJobs } from './jobs.js';
import { showLeader } from './leader.js';
import { showNodes } from './nodes.js';
import type { Report } from './report.js';
import { showSchedules } from './schedule-list.js';
import { get, hasToken, setToken } from './server.js';
import { showStatistics } from './statistics.js';

const POLL_MS = 1_000;
/** Longer than a few polls, so that one dead instance behind a load balancer does not make the page blink. */
const STALE_MS = 4_000;

const answers = new Answers();
let updatedAtMs: number | null = null;
let staleTimer: ReturnType<typeof setTimeout> | undefined;
let isStale = true;
let failure: string | null = null;

/** Polls until the server asks for a token. */
async function poll(): Promise<void> {
  const startedAtMs = performance.now();
  const reply = await get<Report>();
  if (!reply.ok && reply.status === 401) return askForToken();
  setTimeout(poll, startedAtMs + POLL_MS - performance.now());
  find('login').hidden = true;
  failure = reply.ok ? null : reply.message;
  if (reply.ok) render(reply.body);
  else if (isStale) showStale();
}

function render(report: Report): void {
  const view = answers.add(report, performance.now());
  showLeader(view);
  showJobs(view);
  showSchedules(view);
  showNodes(view.report);
  showStatistics(view.report);
  find('data').hidden = false;
  const { instance, isRunning } = view.report;
  if (isRunning) showConnection('live', 'live', '');
  else showConnection('lost', 'stopped', `${instance} is not running, so this state may be outdated.`);
  updatedAtMs = Date.now();
  isStale = false;
  clearTimeout(staleTimer);
  staleTimer = setTimeout(showStale, STALE_MS);
}

function showStale(): void {
  isStale = true;
  const age = updatedAtMs === null ? '' : ` The page shows the state at ${moment(updatedAtMs)}.`;
  showConnection(
    'lost',
    'not updating',
    `Cannot update: ${failure ?? 'the server is not responding'}.${age}`,
  );
}

function showConnection(state: 'live' | 'lost' | 'locked', text: string, banner: string): void {
  find('link').className = `right ${state}`;
  show('link-text', text);
  find('banner').hidden = banner === '';
  show('banner', banner);
  find('data').classList.toggle('stale', state === 'lost');
}

function askForToken(): void {
  clearTimeout(staleTimer);
  isStale = true;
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
  // A token is set only while it is being checked. A second submission would start a second polling loop.
  if (hasToken()) return;
  const field = find<HTMLInputElement>('token');
  setToken(field.value.trim());
  field.value = '';
  void poll();
});

void poll();
