import type { Report } from './report.js';
import { get, type Reply } from './server.js';

/** The application's check of the right to act may be costly, or write to an audit log. */
const ACCESS_INTERVAL_MS = 60_000;

let isViewOnly = false;
let accessDueAtMs = 0;

/** Requests the report, and adds the latest answer to whether this user may act. */
export async function fetchReport(): Promise<Reply<Report>> {
  const asksAccess = performance.now() >= accessDueAtMs;
  const reply = await get<Report>(asksAccess ? 'json&page&access' : 'json&page');
  if (!reply.ok) return reply;
  if (asksAccess) accessDueAtMs = performance.now() + ACCESS_INTERVAL_MS;
  isViewOnly = reply.body.isViewOnly ?? isViewOnly;
  return { ok: true, body: { ...reply.body, isViewOnly } };
}
