import type { Client, ServerMessage } from './driver.ts';
import { isKnownIdle } from './transaction.ts';

/** A transaction is `lost` if it was rolled back, or if its connection ended first. */
export type TransactionState = 'open' | 'committed' | 'lost';

/**
 * Observes how the application ends a client's transaction, without sending a query. `pg-native` does not
 * expose the server's messages, so there a rollback looks like a commit.
 */
export class TransactionWatch {
  readonly #client: Client;
  #isRolledBack = false;
  #final: TransactionState | undefined;

  constructor(client: Client) {
    this.#client = client;
    client.on('end', this.#onEnd);
    client.connection?.on?.('commandComplete', this.#onCommand);
    client.connection?.on?.('errorMessage', this.#onError);
  }

  get state(): TransactionState {
    if (this.#final !== undefined) return this.#final;
    if (!isKnownIdle(this.#client)) return 'open';
    return this.#isRolledBack ? 'lost' : 'committed';
  }

  get isUndecided(): boolean {
    return this.#final === undefined && this.state === 'open';
  }

  /** Once the client has been lent again, its status belongs to the next borrower. */
  readonly onAcquire = (client: Client): void => {
    if (client === this.#client) this.#final = this.state;
  };

  close(): void {
    this.#client.off('end', this.#onEnd);
    this.#client.connection?.off?.('commandComplete', this.#onCommand);
    this.#client.connection?.off?.('errorMessage', this.#onError);
  }

  readonly #onEnd = (): void => {
    this.#final = this.state === 'committed' ? 'committed' : 'lost';
  };

  readonly #onCommand = ({ text }: ServerMessage): void => {
    if (text === 'ROLLBACK') this.#onError();
  };

  readonly #onError = (): void => {
    this.#isRolledBack ||= this.isUndecided;
  };
}
