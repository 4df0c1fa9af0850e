/** Keeps Next.js from answering with the result of a call at build time, when there is no node. */
export const dynamic = 'force-dynamic';

export function GET(): Response {
  const { raft } = globalThis;
  return Response.json({ ip: raft?.ip, isLeader: raft?.isLeader(), leader: raft?.leader?.ip ?? null });
}
