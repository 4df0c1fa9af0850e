import type { Transport } from 'raftbeat';
import type { Journal } from './records.ts';

/** The message fields that are written to the journal. */
interface LoggedFields {
  readonly type?: string;
  readonly peer?: { readonly ip: string; readonly term: number };
  readonly preVote?: boolean;
  readonly code?: string;
  readonly term?: number;
  readonly granted?: boolean;
}

/**
 * Wraps a transport so that each term, vote and leadership claim is written to the journal before it is sent.
 */
export function withMessageLog(ip: string, transport: Transport, journal: Journal): Transport {
  const log = new MessageLog(ip, journal);
  return {
    start: (local, receive) =>
      transport.start(local, async (request, from, gone) => {
        const reply = await receive(request, from, gone);
        log.onReply(request as LoggedFields, reply as LoggedFields);
        return reply;
      }),
    request: (to, request, options) => {
      log.onRequest(request as LoggedFields);
      return transport.request(to, request, options);
    },
    stop: () => transport.stop(),
  };
}

class MessageLog {
  readonly #ip: string;
  readonly #journal: Journal;
  #term = -1;
  #votedIn = -1;
  #ledIn = -1;

  constructor(ip: string, journal: Journal) {
    this.#ip = ip;
    this.#journal = journal;
  }

  onRequest({ type, peer, preVote }: LoggedFields): void {
    if (peer === undefined || (type !== 'vote' && type !== 'beat') || preVote === true) return;
    this.#logTerm(peer.term);
    if (type === 'vote') this.#logVote(peer.term, this.#ip);
    else if (this.#ledIn !== peer.term) this.#journal.write({ is: 'beats', term: peer.term });
    if (type === 'beat') this.#ledIn = peer.term;
  }

  onReply({ type, peer, preVote }: LoggedFields, { code, term, granted }: LoggedFields): void {
    if ((type !== 'vote' && type !== 'beat') || code !== undefined || term === undefined) return;
    this.#logTerm(term);
    if (type === 'vote' && preVote !== true && granted === true && peer !== undefined)
      this.#logVote(term, peer.ip);
  }

  #logTerm(term: number): void {
    if (term === this.#term) return;
    this.#term = term;
    this.#journal.write({ is: 'term', term });
  }

  #logVote(term: number, candidate: string): void {
    if (candidate === this.#ip && this.#votedIn === term) return;
    if (candidate === this.#ip) this.#votedIn = term;
    this.#journal.write({ is: 'vote', term, candidate });
  }
}
