import { RaftError } from '../core/errors.ts';

/** The callers that are waiting for a future value, such as the next leader. */
export class Waiters<T> {
  readonly #waiting = new Set<{ resolve(value: T): void; reject(error: RaftError): void }>();

  /** Resolves with the next value. @throws RaftError `ABORTED`, or the error passed to `rejectAll` */
  next(signal?: AbortSignal): Promise<T> {
    return new Promise((resolve, reject) => {
      const abort = (): void => settle(() => reject(aborted()));
      const aborted = (): RaftError =>
        new RaftError('ABORTED', 'the operation was aborted', { cause: signal?.reason });
      const settle = (then: () => void): void => {
        this.#waiting.delete(waiter);
        signal?.removeEventListener('abort', abort);
        then();
      };
      const waiter = {
        resolve: (value: T) => settle(() => resolve(value)),
        reject: (error: RaftError) => settle(() => reject(error)),
      };
      this.#waiting.add(waiter);
      signal?.addEventListener('abort', abort);
      if (signal?.aborted === true) abort();
    });
  }

  resolveAll(value: T): void {
    for (const waiter of [...this.#waiting]) waiter.resolve(value);
  }

  rejectAll(error: RaftError): void {
    for (const waiter of [...this.#waiting]) waiter.reject(error);
  }
}
