import type { Fields } from './fields.ts';
import { MAX_GROUP_LENGTH } from './limits.ts';

const MAX_HOSTS = 10_000;

// These limits keep a `state` reply below the message limit.
export const MAX_LEADERLESS = 1_000;
export const MAX_UNOPENED = 100;

/** The part of a host's `state` reply from which the deploy gate tells which groups a release adds or drops. */
export interface GroupReport {
  readonly uptimeMs: number;
  readonly leaderTimeoutMs: number;
  /** The host's first `MAX_LEADERLESS` groups without a leader. A new group awaits its first election. */
  readonly leaderless: readonly { readonly name: string; readonly isNew: boolean }[];
  /** Whether the host has lost the state of a group, or does not follow an open group's leader yet. */
  readonly isBehind: boolean;
  /** For this host and its followers, up to `MAX_UNOPENED` groups that have a leader but are not open there. */
  readonly unopened: readonly { readonly ip: string; readonly names: readonly string[] }[];
}

export function readGroupReport(fields: Fields): GroupReport {
  return {
    uptimeMs: fields.integer('uptimeMs'),
    leaderTimeoutMs: fields.number('leaderTimeoutMs', 0),
    leaderless: fields.list('leaderless', MAX_LEADERLESS, (group) => ({
      name: group.group('name'),
      isNew: group.boolean('isNew'),
    })),
    isBehind: fields.boolean('isBehind'),
    unopened: fields.list('unopened', MAX_HOSTS, (host) => ({
      ip: host.ip('ip'),
      names: host.texts('names', MAX_UNOPENED, MAX_GROUP_LENGTH),
    })),
  };
}
