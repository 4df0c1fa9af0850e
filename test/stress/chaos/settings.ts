/** The transport between the members. */
export type TransportName = 'http' | 'websocket';

/** The first argument of the program of a member, as JSON. */
export interface MemberSettings {
  readonly host: number;
  /** The numbers of the hosts that begin the cluster. An empty list is for a member that is added later. */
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

/** The first argument of the program that attacks. */
export interface EnemySettings extends Pick<MemberSettings, 'transport' | 'members'> {
  /** The secret of its own that it signs with; null: it does not sign. */
  readonly secret: string | null;
}

/** L, in ms. */
export const LEADER_TIMEOUT_MS = 500;
/** No election reaches this term. A member that names it, or a higher one, has believed a forged message. */
export const FORGED_TERM = 1_000_000_000;
/** The key of forged writes. */
export const FORGED_KEY = 'forged';
/** The exit code of a member that cannot trust its disk, which is no fault of the member. */
export const GIVES_UP = 3;
const PORT = 7_000;

export function ipOf(host: number): string {
  return `peer-${host}`;
}

/** Returns the address of a peer. */
export function addressOf(ip: string): string {
  return `10.77.0.${ip.slice('peer-'.length)}:${PORT}`;
}
