/** The transport between the members. */
export type TransportName = 'http' | 'websocket';

/** The settings that are passed to member.ts as a JSON argument. */
export interface MemberSettings {
  readonly host: number;
  /** The host numbers of the initial members. Empty for a node that joins later. */
  readonly members: readonly number[];
  readonly transport: TransportName;
  readonly secret: string;
  /** The mount point of the host's disk. */
  readonly disk: string;
  /** The number of times that the disk has been wiped. */
  readonly wipes: number;
  /** The path of the node's journal. */
  readonly journal: string;
  /** The path of the ledger's Unix socket. */
  readonly ledger: string;
}

/** The settings that are passed to forger.ts as a JSON argument. */
export interface ForgerSettings extends Pick<MemberSettings, 'transport' | 'members'> {
  /** The wrong secret to sign with, or null to send unsigned requests. */
  readonly secret: string | null;
}

export const LEADER_TIMEOUT_MS = 500;
/**
 * No real election reaches this term. If a node reports this term, it must have accepted a forged message.
 */
export const FORGED_TERM = 1_000_000_000;
/** The key of forged writes. */
export const FORGED_KEY = 'forged';
/** The exit code after a store failure. */
export const STORE_FAILURE_EXIT_CODE = 3;
const PORT = 7_000;

export function ipOf(host: number): string {
  return `peer-${host}`;
}

/** Returns the address of a peer. */
export function addressOf(ip: string): string {
  return `10.77.0.${ip.slice('peer-'.length)}:${PORT}`;
}
