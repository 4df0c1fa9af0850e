import { builtInModule } from '../workarounds/built-in-modules.ts';

/** A shorter value is cheaper to fetch than to compare. */
const MIN_LENGTH = 1_000;
/** How many plain reads follow a rejected digest, before the next try. */
const PLAIN_READS = 1_000;

/** A missing row is undefined. */
type Fetched = { readonly value: string | null } | undefined;

/**
 * Remembers the last value of a row, so that the server need not send it again. Every instance polls the
 * record of the schedules, and hosted databases bill that traffic.
 */
export class ValueCache {
  readonly #isUnsupported: (error: unknown) => boolean;
  #known: { readonly value: string; readonly digest: string } | null = null;
  #plainReadsLeft = 0;

  /** @param isUnsupported whether a query may have failed because the server cannot compute a digest */
  constructor(isUnsupported: (error: unknown) => boolean) {
    this.#isUnsupported = isUnsupported;
  }

  /**
   * @param fetch selects the row. If it is given a digest, it must replace a value that has this digest with
   *   null. The digest is the SHA-256 of the value's UTF-8 bytes, in lowercase hexadecimal
   */
  async read(fetch: (digest?: string) => Promise<Fetched>): Promise<string | null> {
    // A concurrent call can change `#known` before the reply arrives.
    const known = this.#plainReadsLeft > 0 ? null : this.#known;
    if (this.#plainReadsLeft > 0) this.#plainReadsLeft--;
    const row = await fetch(known?.digest).catch(async (error: unknown) => {
      if (known === null || !this.#isUnsupported(error)) throw error;
      const plain = await fetch();
      this.#plainReadsLeft = PLAIN_READS;
      return plain;
    });
    const value = row === undefined ? null : (row.value ?? known?.value ?? null);
    if (value !== null) this.remember(value);
    return value;
  }

  remember(value: string): void {
    if (value === this.#known?.value) return;
    const digest = value.length > MIN_LENGTH ? sha256(value) : undefined;
    this.#known = digest === undefined ? null : { value, digest };
  }
}

/** Servers in FIPS mode lack MD5. */
function sha256(value: string): string | undefined {
  return builtInModule<typeof import('node:crypto')>('node:crypto')
    ?.createHash('sha256')
    .update(value)
    .digest('hex');
}
