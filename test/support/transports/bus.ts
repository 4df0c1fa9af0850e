import type { RaftError, RaftWarning, Transport } from 'raftbeat';
import { vi } from 'vitest';
import { cleanups } from '../cleanups.ts';
import { fakeTimers } from '../fake-timers.ts';

export const SECRET = 'correct horse battery staple';

export const advance = (ms: number): Promise<unknown> => vi.advanceTimersByTimeAsync(ms);

/** Puts the timers and both clocks on virtual time, because the bus transports take no `Clock`. */
export function fakeBusTime(): void {
  fakeTimers({
    now: 1_800_000_000_000,
    toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance', 'Date'],
  });
}

/** A transport without a node. It answers every request, and records what it is told. */
export class BusEndpoint {
  readonly transport: Transport;
  readonly received: unknown[] = [];
  readonly warnings: RaftWarning[] = [];
  readonly errors: RaftError[] = [];

  constructor(transport: Transport) {
    this.transport = transport;
    cleanups.push(() => transport.stop());
  }

  get codes(): readonly string[] {
    return this.warnings.map(({ code }) => code);
  }

  async start(ip: string): Promise<this> {
    await this.transport.start(
      ip,
      async (request) => this.received.push(request) as never,
      (error) => this.errors.push(error),
      (warning) => this.warnings.push(warning),
    );
    return this;
  }

  /** Sends a request, and returns its outcome after `ms`: `answered`, `pending` or the error. */
  async ask(to: string, ms = 1_000, request: object = { type: 'peer' }): Promise<string> {
    const outcome = this.transport.request(to, request as never, new AbortController()).then(
      () => 'answered',
      ({ code, message }) => `${code}: ${message}`,
    );
    await advance(ms);
    return Promise.race([outcome, 'pending']);
  }
}
