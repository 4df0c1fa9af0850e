import { decodeType } from '../../wire/decode.ts';
import type { RaftReply } from '../../wire/replies.ts';
import type { BusLink } from '../health/bus-link.ts';
import type { Receive } from '../transport.ts';
import type { VotersCheck } from './check-voters.ts';
import { GateClient, type GateOptions } from './client.ts';
import { Rounds, stoppedResult } from './rounds.ts';
import { SendCheck, type Sender } from './send-check.ts';

/** Connects a node or host to the deploy gate: it answers `checkVoters`, and reports its own `SendCheck`. */
export class DeployGate {
  readonly #options: GateOptions;
  #sendCheck: SendCheck | null = null;
  #rounds: Rounds | null = null;

  constructor(options: GateOptions) {
    this.#options = options;
  }

  /** Wraps the handler of inbound requests, so that heartbeats drive the send check and `state` reports it. */
  wrap(receive: Receive): Receive {
    return (request, from, gone) => {
      const reply = receive(request, from, gone);
      const check = this.#sendCheck;
      if (check === null || check.hasPassed) return reply;
      const type = decodeType(request);
      if (type === 'beat' || type === 'beats') void reply.then(() => check.onHeartbeat());
      return type === 'state' ? reply.then((state) => withUnreached(state, check)) : reply;
    };
  }

  /** Call this after the transport has started. */
  start(receive: Receive, sender: Sender, link: BusLink | undefined): void {
    const client = new GateClient(this.#options, this.wrap(receive), sender.members);
    this.#sendCheck = new SendCheck(this.#options, sender, client);
    this.#rounds = new Rounds(this.#options, client, link);
  }

  async check(): Promise<VotersCheck> {
    return this.#rounds?.next() ?? stoppedResult(this.#options.ip);
  }

  stop(): void {
    this.#rounds?.stop();
    this.#rounds = null;
    this.#sendCheck = null;
  }
}

/** The field is not part of `StateReply`, so a transport with a schema need not carry it. */
function withUnreached(state: RaftReply, check: SendCheck): RaftReply {
  const unreached = check.unreached();
  return { ...state, ...(unreached.length > 0 && { unreached }) };
}
