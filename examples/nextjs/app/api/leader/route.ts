import { connection } from 'next/server';

export async function GET(): Promise<Response> {
  // Make the route dynamic. Otherwise Next.js may prerender it at build time, when there is no node.
  await connection();
  const { raft } = globalThis;
  return Response.json({ ip: raft?.ip, isLeader: raft?.isLeader(), leader: raft?.leader?.ip ?? null });
}
