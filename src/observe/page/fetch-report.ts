import { POLL_MS } from './backoff.ts';
import type { Report } from './report.ts';
import { get, type Reply } from './server.ts';

/** The application's check of the right to act may be costly, or write to an audit log. */
const ACCESS_INTERVAL_MS = 60_000;
/** The server calls `authorize` twice for such a poll, and waits up to 10 s each time. */
const ACCESS_TIMEOUT_MS = 30_000;

/** Undefined until the server has said whether this user may act. */
let isViewOnly: boolean | undefined;
let accessDueAtMs = 0;

/** Requests the report, and adds the latest answer to whether this user may act. */
export async function fetchReport(): Promise<Reply<Report>> {
  const reply = await (performance.now() < accessDueAtMs ? poll() : pollWithAccess());
  return reply.ok ? { ok: true, body: { ...reply.body, isViewOnly } } : reply;
}

function poll(): Promise<Reply<Report>> {
  return get('json&page');
}

/** If the check is slow, the next poll does not wait for it, so the page keeps updating. */
async function pollWithAccess(): Promise<Reply<Report>> {
  accessDueAtMs = Infinity;
  const checked = get<Report>('json&page&access', ACCESS_TIMEOUT_MS).then((reply) => {
    accessDueAtMs = reply.ok ? performance.now() + ACCESS_INTERVAL_MS : 0;
    if (reply.ok) isViewOnly = reply.body.isViewOnly ?? isViewOnly;
    return reply;
  });
  const nextPollIsDue = new Promise<null>((resolve) => setTimeout(resolve, POLL_MS, null));
  return (await Promise.race([checked, nextPollIsDue])) ?? Promise.race([checked, poll()]);
}
