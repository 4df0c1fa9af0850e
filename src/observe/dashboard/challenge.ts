// How the page and the CLI tell raftbeat's own 401 from that of a proxy or of the application.

import { TOKEN_REFUSAL } from '../../wire/phrases.ts';

export const TOKEN_CHALLENGE = 'Bearer realm="raftbeat"';

/** Either sign is enough, because some proxies rename `WWW-Authenticate` and others replace the body. */
export function asksForToken(challenge: string | null | undefined, body: unknown): boolean {
  const { message } = Object(body);
  return (
    challenge === TOKEN_CHALLENGE || (typeof message === 'string' && message.startsWith(`${TOKEN_REFUSAL};`))
  );
}
