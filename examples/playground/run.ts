/** Action names as they appear in shared URLs. `stop` pauses a process and `go` resumes it. */
export const VERBS = [
  ...(['kill', 'start', 'stop', 'go', 'resign'] as const),
  ...(['cut', 'join', 'slow', 'fast', 'lossy', 'clean'] as const),
  ...(['drop', 'delay'] as const),
] as const;

export type Verb = (typeof VERBS)[number];

/** A user action. */
export interface Action {
  /** Virtual time in ms, rounded to one decimal place. */
  readonly at: number;
  readonly verb: Verb;
  /** A node (`a`), a link (`a-b`), one direction of a link (`a_b`) or a message number. */
  readonly target: string;
}

/** All inputs of a run. Equal inputs reproduce exactly the same events. */
export interface Run {
  readonly seed: number;
  readonly peers: number;
  /** The user's actions, in chronological order. */
  readonly actions: readonly Action[];
  /** The playback position in ms, or null for a new run. */
  readonly until: number | null;
}

export const SIZES: readonly number[] = [3, 5, 7];

/** Node ids. Smaller clusters use a prefix of this list. */
export const IPS: readonly string[] = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];

export const NEW_RUN: Run = { seed: 1, peers: 3, actions: [], until: null };

/** Rounds to 0.1 ms, so that a time survives the round trip through a URL. */
export function toTenths(ms: number): number {
  return Math.round(ms * 10) / 10;
}

/** Encodes a run as a URL fragment. */
export function toHash({ seed, peers, actions, until }: Run): string {
  const parts = [`seed=${seed}`, `peers=${peers}`];
  if (actions.length > 0)
    parts.push(`actions=${actions.map(({ at, verb, target }) => `${at}:${verb}:${target}`).join(',')}`);
  if (until !== null) parts.push(`until=${until}`);
  return `#${parts.join('&')}`;
}

/** Decodes a URL fragment. Returns null if it is not a valid run. */
export function fromHash(hash: string): Run | null {
  const fields = new Map(
    hash
      .slice(1)
      .split('&')
      .map((part) => {
        const [key = '', value = ''] = part.split('=', 2);
        return [key, value] as const;
      }),
  );
  const seed = /^\d{1,9}$/.test(fields.get('seed') ?? '') ? Number(fields.get('seed')) : Number.NaN;
  const peers = Number(fields.get('peers') ?? NEW_RUN.peers);
  const until = fields.has('until') ? readTime(fields.get('until') ?? '') : null;
  if (Number.isNaN(seed) || !SIZES.includes(peers) || Number.isNaN(until)) return null;
  const listed = fields.get('actions') ?? '';
  const actions = listed === '' ? [] : listed.split(',').map((text) => readAction(text, peers));
  if (!actions.every((action) => action !== null)) return null;
  const isOrdered = actions.every(({ at }, place) => at >= (actions[place - 1]?.at ?? 0));
  return isOrdered ? { seed, peers, actions, until } : null;
}

function readAction(text: string, peers: number): Action | null {
  const [time = '', verb = '', target = ''] = text.split(':');
  const at = readTime(time);
  const known = VERBS.find((one) => one === verb);
  if (Number.isNaN(at) || known === undefined || !fits(known, target, peers)) return null;
  return { at, verb: known, target };
}

function readTime(text: string): number {
  return /^\d{1,9}(\.\d)?$/.test(text) ? Number(text) : Number.NaN;
}

function fits(verb: Verb, target: string, peers: number): boolean {
  if (verb === 'drop' || verb === 'delay') return /^\d{1,9}$/.test(target);
  const [one = '', other, ...rest] = target.split(/[-_]/);
  const isPeer = (ip: string): boolean => IPS.indexOf(ip) >= 0 && IPS.indexOf(ip) < peers;
  if (other === undefined) return isPeer(one);
  return VERBS.indexOf(verb) >= VERBS.indexOf('cut') && isPeer(one) && isPeer(other) && rest.length === 0;
}
