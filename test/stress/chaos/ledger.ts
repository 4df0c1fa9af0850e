import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

export interface LedgerWrite {
  readonly ip: string;
  readonly token: number;
}

/** The store that all leaders write to. It rejects a write if an earlier write had a higher fencing token. */
export class Ledger {
  readonly #checks: boolean;
  #highest = 0;
  /** The accepted writes, in the order of their arrival. */
  readonly accepted: LedgerWrite[] = [];
  rejected = 0;

  /** @param checks Pass false to seed a bug: the ledger then ignores fencing tokens. */
  constructor(checks = true) {
    this.#checks = checks;
  }

  async serve(path: string): Promise<void> {
    const server = createServer((socket) => {
      socket.on('error', () => {}); // Ignore errors, which occur when a client is killed.
      createInterface(socket).on('line', (line) => this.#write(JSON.parse(line)));
    });
    await new Promise<void>((resolve) => server.listen(path, resolve));
  }

  #write(written: LedgerWrite): void {
    if (this.#checks && written.token < this.#highest) {
      this.rejected++;
      return;
    }
    this.#highest = Math.max(this.#highest, written.token);
    this.accepted.push(written);
  }
}
