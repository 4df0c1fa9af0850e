import type { RaftReply, RaftRequest, Receive } from 'raftbeat';
import type { HttpTransport } from 'raftbeat/http';

/** Statistics of incoming requests. */
export interface Traffic {
  /** The JSON size of the largest heartbeat that carried no batches of registry writes. */
  readonly beatBytes: number;
  /** The number of heartbeats that carried batches of registry writes. */
  readonly dataBeats: number;
}

/** Creates an HTTP transport that records incoming traffic. */
export function watchedTransport(Base: typeof HttpTransport): HttpTransport & { takeTraffic(): Traffic } {
  class WatchedTransport extends Base {
    #traffic: Traffic = { beatBytes: 0, dataBeats: 0 };

    override start(local: string, receive: Receive): Promise<void> {
      return super.start(local, (request, from): Promise<RaftReply> => {
        this.#note(request as RaftRequest);
        return receive(request, from);
      });
    }

    takeTraffic(): Traffic {
      const traffic = this.#traffic;
      this.#traffic = { beatBytes: 0, dataBeats: 0 };
      return traffic;
    }

    #note(request: RaftRequest): void {
      if (request.type !== 'beat') return;
      const { beatBytes, dataBeats } = this.#traffic;
      if ((request.data?.batches.length ?? 0) > 0) this.#traffic = { beatBytes, dataBeats: dataBeats + 1 };
      else this.#traffic = { beatBytes: Math.max(beatBytes, JSON.stringify(request).length), dataBeats };
    }
  }
  return new WatchedTransport();
}
