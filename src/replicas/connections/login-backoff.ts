const MIN_WAIT_MS = 1_000;
/**
 * By default, MySQL blocks a host after 100 failed handshakes in a row. With this limit, a host with three
 * instances needs about 45 minutes to get there.
 */
export const MAX_LOGIN_WAIT_MS = 300_000;

/** Delays the next login after a failure that the server counts against the whole host. */
export class LoginBackoff {
  #wait: { readonly error: unknown; readonly timer: NodeJS.Timeout } | null = null;
  #nextMs = MIN_WAIT_MS;

  /** Throws the error that started the current wait, if there is one. */
  throwIfWaiting(): void {
    if (this.#wait !== null) throw this.#wait.error;
  }

  /** Each wait is twice as long as the previous one. */
  start(error: unknown): void {
    this.#end();
    this.#wait = { error, timer: setTimeout(() => this.#end(), this.#nextMs).unref() };
    this.#nextMs = Math.min(2 * this.#nextMs, MAX_LOGIN_WAIT_MS);
  }

  reset(): void {
    this.#end();
    this.#nextMs = MIN_WAIT_MS;
  }

  #end(): void {
    clearTimeout(this.#wait?.timer);
    this.#wait = null;
  }
}
