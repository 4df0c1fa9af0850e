import { MAX_IP_LENGTH } from '../../core/membership.js';
import type { RaftPeerSet } from '../../core/peer-set.js';
import { Fields } from '../../wire/fields.js';

/** The most strangers that are reported: without a secret anybody can send messages under any name. */
const MAX_REPORTED = 20;

/** How many messages are refused before a warning: a member that was just added is unknown to some for a moment. */
const PATIENCE = 3;

/**
 * Reports peers that send messages although this peer does not list them: each once, with both lists of members.
 *
 * @returns a function to call with each request that was decoded, and refused because its sender is unknown
 */
export function reportStrangers(
  peers: RaftPeerSet,
  warn: (message: string) => void,
): (request: unknown) => void {
  const refused = new Map<string, number>();
  return (request) => {
    const fields = new Fields(request, 'request', 'BAD_REQUEST');
    const ip = fields.has('peer') ? fields.object('peer').ip('ip') : null;
    if (ip === null || peers.isListed(ip) || !peers.isSelfListed) return;
    const count = (refused.get(ip) ?? 0) + 1;
    if (count === 1 && refused.size >= MAX_REPORTED) return;
    refused.set(ip, count);
    if (count === PATIENCE) warn(textFor(ip, peers.ips, membersIn(fields)));
  };
}

/** The members that the sender lists. It sends them after its first refusal, unless it runs an older version. */
function membersIn(fields: Fields): string {
  try {
    const members = fields.texts('members', 1_000, MAX_IP_LENGTH);
    return `lists ${members.filter((ip) => /^[^\s\p{Cc}]+$/u.test(ip)).join(', ')}`;
  } catch {
    return 'does not say which members it lists';
  }
}

function textFor(ip: string, ours: readonly string[], theirs: string): string {
  return `${ip} sends messages to this peer, which does not list it as a member: it ${theirs}; this peer lists ${ours.join(', ')}. Stop it, or give all members the same list`;
}
