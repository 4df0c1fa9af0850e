import type { Member } from '../../core/membership.ts';
import type { RaftRequest } from '../../core/messages.ts';
import { otherSender, wrongSenderError } from '../../core/reply-sender.ts';
import { RpcClient } from '../driving/rpc-client.ts';
import { notRunning } from '../errors.ts';
import type { ResolvedRuntimeOptions } from '../options/options.ts';
import { detached } from '../process/async-context.ts';
import type { Receive, Transport } from '../transport.ts';

export type GateOptions = Pick<ResolvedRuntimeOptions, 'ip' | 'transport' | 'clock' | 'timing'>;

/**
 * Sends the gate's requests, each with a deadline of one election timeout. They bypass the node's link
 * statistics, so their failures do not change its health.
 */
export class GateClient {
  readonly #rpc: RpcClient;
  readonly #members: () => readonly Member[];
  #isClosed = false;

  /** @param receive answers requests to this node, which its transport may be unable to call */
  constructor(
    { ip, transport, clock, timing }: GateOptions,
    receive: Receive,
    members: () => readonly Member[],
  ) {
    const request: Transport['request'] = (to, message, options) =>
      to === ip ? receive(message, ip) : transport.request(to, message, options);
    this.#rpc = new RpcClient({ request }, clock, timing.leaderTimeoutMs);
    this.#members = members;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Resolves with the undecoded reply. @throws RaftError if the request fails, or another member answers it */
  async ask(to: string, request: RaftRequest): Promise<unknown> {
    if (this.#isClosed) throw notRunning('node');
    // Leave the caller's async context, because the transport may open a connection that outlives the call.
    const reply = await detached(() => this.#rpc.ask(to, request));
    const ids = this.#members().map(({ ip }) => ip);
    const other = otherSender(to, Object(reply).ip, ids);
    if (other !== undefined) throw wrongSenderError(to, other);
    return reply;
  }

  close(): void {
    this.#isClosed = true;
    this.#rpc.abortAll(notRunning('node'));
  }
}
