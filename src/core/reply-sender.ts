import { RaftError } from './errors.ts';
import { isSameNodeId } from './node-id.ts';

/**
 * Returns the member that answered in place of `asked`, if the id that the reply names belongs to another
 * member. Such a reply must not count (D6). An unlisted id is taken for an alias of `asked`.
 *
 * Counterexample: of five nodes, leader A reaches only B, but its stale address for C also leads to B. A counts
 * B twice and keeps its lease, while C, D and E elect a second leader.
 */
export function otherSender(asked: string, named: unknown, members: readonly string[]): string | undefined {
  if (typeof named !== 'string' || isSameNodeId(named, asked)) return undefined;
  return members.find((member) => isSameNodeId(member, named));
}

export function wrongSenderError(asked: string, sender: string): RaftError {
  const message = `${sender} answered a request for ${asked}, so the reply was ignored. Correct the transport's address for ${asked}`;
  return new RaftError('BAD_REPLY', message, { ip: asked });
}
