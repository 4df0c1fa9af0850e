/** The transport between the members. */
export type TransportName = 'http' | 'websocket';

/** Passed to member.ts as a JSON argument. */
export interface MemberSettings {
  readonly host: number;
  /** The host numbers of the initial members. Empty for a node that joins later. */
  readonly members: readonly number[];
  readonly transport: TransportName;
  readonly secret: string;
  /** The directory of its own disk. */
  readonly disk: string;
  /** How often that disk was emptied. */
  readonly emptied: number;
  /** The file of its journal. */
  readonly journal: string;
  /** The socket of the ledger. */
  readonly ledger: string;
}

/** Passed to enemy.ts as a JSON argument. */
export interface EnemySettings extends Pick<MemberSettings, 'transport' | 'members'> {
  /** The wrong secret to sign with, or null to send unsigned requests. */
  readonly secret: string | null;
}

export const LEADER_TIMEOUT_MS = 500;
/** No real election reaches this term, so a node that reports it has accepted a forged message. */
export const FORGED_TERM = 1_000_000_000;
/** The key of forged writes. */
export const FORGED_KEY = 'forged';
/** The exit code after a store failure. */
export const GIVES_UP = 3;
const PORT = 7_000;

export function ipOf(host: number): string {
  return `peer-${host}`;
}

/** Returns the address of a peer. */
export function addressOf(ip: string): string {
  return `10.77.0.${ip.slice('peer-'.length)}:${PORT}`;
}
