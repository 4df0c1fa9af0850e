import { createServer } from 'node:net';
import { createInterface } from 'node:readline';

export interface Written {
  readonly ip: string;
  readonly token: number;
}

/** The store that all leaders write to. It accepts a write only if no earlier one had a higher token. */
export class Ledger {
  readonly #checks: boolean;
  #highest = 0;
  /** The accepted writes, in their order. */
  readonly taken: Written[] = [];
  refused = 0;

  /** @param checks Pass false to ignore tokens, as a seeded bug. */
  constructor(checks = true) {
    this.#checks = checks;
  }

  async serve(path: string): Promise<void> {
    const server = createServer((socket) => {
      socket.on('error', () => {}); // The process at the other end was killed.
      createInterface(socket).on('line', (line) => this.#write(JSON.parse(line)));
    });
    await new Promise<void>((resolve) => server.listen(path, resolve));
  }

  #write(written: Written): void {
    if (this.#checks && written.token < this.#highest) {
      this.refused++;
      return;
    }
    this.#highest = Math.max(this.#highest, written.token);
    this.taken.push(written);
  }
}
