import { connection } from 'next/server';
import { dashboard } from 'raftbeat/dashboard';

async function handle(request: Request): Promise<Response> {
  // Make the route dynamic. Otherwise Next.js may prerender it at build time, when there is no node.
  await connection();
  const { raft } = globalThis;
  if (raft === undefined) return new Response('raftbeat has not started', { status: 503 });
  return dashboard(raft, { token: process.env.RAFTBEAT_UI_TOKEN, controls: true }).fetch(request);
}

export { handle as GET, handle as POST };
