// Keeps a static member list from dropping the voters that could elect a second leader. See "Stored voters" in
// protocol.md.
import type { Membership } from '../../core/membership.ts';
import { findMember } from '../../core/node-id.ts';
import { refuseOutsideDevelopment } from '../development.ts';

/** The ids of the voters with which a store was last used. Undefined if they are unknown. */
export type Voters = readonly string[] | undefined;

/** What an open built-in store offers as `internalVoters`. It is not part of the contract for custom stores. */
export interface StoredVoters {
  readonly ids: Voters;
  /** Stores `ids` durably. An empty store stays empty, and writes them with its first state. */
  replace(ids: Voters): Promise<void>;
}

interface OpenStore {
  readonly internalVoters?: StoredVoters | undefined;
  close(): Promise<void>;
}

interface Configuration {
  readonly ip: string;
  readonly members: Membership;
  /** A registry stores its own member list, which replaces the configured one. */
  readonly hasRegistry: boolean;
}

export function isVoters(value: unknown): value is Voters {
  return value === undefined || (Array.isArray(value) && value.every((id) => typeof id === 'string'));
}

/**
 * Compares the configured members with the voters in a store that has just been opened, and then stores the new
 * voters. It closes the store if it throws.
 *
 * @throws RaftError `BAD_OPTION` outside development, or `STORE_FAILED`
 */
export async function adoptVoters(store: OpenStore, configuration: Configuration): Promise<void> {
  const stored = store.internalVoters;
  if (stored === undefined) return;
  const { members, hasRegistry } = configuration;
  const ids = hasRegistry ? undefined : members.voters.map(({ ip }) => ip);
  try {
    checkOmitted(stored.ids ?? [], configuration);
    if (JSON.stringify(ids) !== JSON.stringify(stored.ids)) await stored.replace(ids);
  } catch (error) {
    await store.close().catch(() => {});
    throw error;
  }
}

/** Lets the next start have any member list. */
export async function forgetVoters({ internalVoters }: OpenStore): Promise<void> {
  if (internalVoters?.ids !== undefined) await internalVoters.replace(undefined);
}

/**
 * Counterexample: A, B and C run, and A restarts with a list of itself alone. A elects itself, while B and C are
 * still a quorum of the old list.
 */
function checkOmitted(former: readonly string[], { ip, members: { voters } }: Configuration): void {
  // A node that does not vote cannot help to elect a second leader.
  if (findMember(voters, ip) === undefined) return;
  const omitted = former.filter((id) => findMember(voters, id) === undefined);
  if (2 * omitted.length <= former.length) return;
  refuseOutsideDevelopment(
    `restore the member list: this node last ran with the voters ${quoteAll(former)}, and the list now omits ${quoteAll(omitted)}, which could elect a second leader. ` +
      'If the list is in an env file, keep it on one line, in at most one pair of quotes. ' +
      'If the former list was mistyped, correct one id per start. ' +
      'To shrink the cluster on purpose, remove one voter at a time from the list of every node, as from three to two to one',
  );
}

function quoteAll(ids: readonly string[]): string {
  return ids.map((id) => JSON.stringify(id)).join(', ');
}
