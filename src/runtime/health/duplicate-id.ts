import { RaftError } from '../../core/errors.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { isSameNodeId } from '../../core/node-id.ts';
import { RpcClient } from '../driving/rpc-client.ts';
import { notRunning } from '../errors.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';

type DetectorOptions = Pick<ResolvedRuntimeOptions, 'ip' | 'transport' | 'clock' | 'random'>;

/**
 * The probe's deadline. It is long because a busy machine can take seconds to reply, and the check is not
 * repeated while there is a leader.
 */
const DEADLINE_MS = 10_000;

/**
 * Detects another process with this node's id. The node sends a probe to its own id. If a reply arrives
 * although the probe never reached this node, another process must have answered.
 */
export class DuplicateIdDetector {
  readonly #ip: string;
  readonly #onFound: (error: RaftError) => void;
  readonly #rpc: RpcClient;
  readonly #id: number;
  readonly #group: string;
  readonly #probe: RaftRequest;
  #isChecking = false;
  #isDone = false;
  #hasProbeArrived = false;

  /** @param onFound called at most once */
  constructor(
    { ip, transport, clock, random }: DetectorOptions,
    onFound: (error: RaftError) => void,
    isHost = false,
  ) {
    this.#ip = ip;
    this.#onFound = onFound;
    this.#rpc = new RpcClient(transport, clock, DEADLINE_MS);
    this.#id = Math.floor(random() * 2 ** 48);
    const request = { type: 'peer', id: this.#id } as const;
    // On a host, wrap the probe in a batch, because a host accepts `peer` requests only inside a batch. The
    // group does not need to exist: a host replies to the batch even if the group is unknown. The group's name
    // identifies the probe, because that reply would not reveal that the transport has shortened `id`.
    this.#group = `raftbeat:probe:${this.#id}`;
    this.#probe = isHost ? { type: 'groups', requests: [{ group: this.#group, request }] } : request;
  }

  /**
   * Must be called with the `id` field of every inbound `peer` request, so that the detector can tell whether
   * its own probe reached this node. The Nacos wire format has no `id` field, so a request without that field
   * is assumed to be the probe.
   */
  onPeerRequest(id: number = this.#id): void {
    if (id === this.#id) this.#hasProbeArrived = true;
  }

  /** Like `onPeerRequest`, for a host. Must be called for each request to a group that is not open. */
  onUnknownGroup(group: string): void {
    if (group === this.#group) this.#hasProbeArrived = true;
  }

  /** Sends a probe, unless one is in flight or a duplicate was already reported. */
  async check(): Promise<void> {
    if (this.#isChecking || this.#isDone) return;
    const ip = this.#ip;
    this.#isChecking = true;
    this.#hasProbeArrived = false;
    const reply = await this.#rpc.ask(ip, this.#probe).catch(() => null);
    this.#isChecking = false;
    if (this.#hasProbeArrived || this.#isDone || !this.#answersProbe(reply)) return;
    this.#isDone = true;
    this.#onFound(
      new RaftError('DUPLICATE_PEER', `duplicate node id: another process is running as ${ip}`, { ip }),
    );
  }

  /**
   * Whether a process with this node's id received the probe intact. An error reply proves nothing, because it
   * may come from a proxy. The values matter, because a transport may fill absent fields with defaults.
   */
  #answersProbe(reply: unknown): boolean {
    const { ip, id = this.#id, replies } = Object(reply);
    if (this.#probe.type === 'groups') return Array.isArray(replies) && replies.length > 0;
    return typeof ip === 'string' && isSameNodeId(ip, this.#ip) && id === this.#id;
  }

  stop(): void {
    this.#isDone = true;
    this.#rpc.abortAll(notRunning('node'));
  }
}
