// Mounts the dashboard behind koa-session. Call `mountDashboard(app, raft)` after adding the session middleware.
//
// With `rolling`, koa-session sets its cookie after your middleware has returned. `handler(ctx.req, ctx.res)` has
// sent the response by then, which raises ERR_HTTP_HEADERS_SENT. This middleware lets Koa send it instead.
// Each poll renews a rolling session, so it does not expire while the page is visible.
import { dashboard } from 'raftbeat/dashboard';

export function mountDashboard(app, raft) {
  app.use(async (ctx, next) => {
    if (!['/jobs', '/jobs/'].includes(ctx.path)) return next();
    // Each request gets its own handler, so that `authorize` can read that request's session.
    const handler = dashboard(raft, {
      controls: true,
      authorize(_request, access) {
        const { user } = ctx.session;
        if (!user) return false;
        return access === 'view' || user.role === 'admin';
      },
    });
    const headers = Object.entries(ctx.headers).filter(([name]) => name[0] !== ':'); // for HTTP/2
    const response = await handler.fetch(new Request(ctx.href, { method: ctx.method, headers }));
    ctx.status = response.status;
    ctx.set(Object.fromEntries(response.headers));
    ctx.body = await response.text();
  });
}
