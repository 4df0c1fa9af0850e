import { builtInModule } from '../workarounds/built-in-modules.ts';

/** A shorter value is cheaper to fetch than to compare. */
const MIN_LENGTH = 1_000;
/** The most plain reads that follow a rejected digest, before the next try. */
const MAX_PLAIN_READS = 1_000;

/** A missing row is undefined. A server that returns the value's `digest` overrides `digestOf`. */
export type Fetched = { readonly value: string | null; readonly digest?: string | undefined } | undefined;

interface Options {
  /** By default, the SHA-256 of the value's UTF-8 bytes, in lowercase hexadecimal. */
  readonly digestOf?: (value: string) => string | undefined;
  /** How many plain reads follow a rejected digest. The number doubles with each rejection in a row. */
  readonly minPlainReads?: number;
}

/**
 * Remembers the last value of a row, so that the server need not send it again. Every instance polls the
 * record of the schedules, and hosted databases bill that traffic.
 */
export class ValueCache {
  readonly #isUnsupported: (error: unknown) => boolean;
  readonly #options: Required<Options>;
  #known: { readonly value: string; readonly digest: string } | null = null;
  #plainReadsLeft = 0;
  #rejections = 0;

  /** @param isUnsupported whether a query may have failed because the server cannot compute a digest */
  constructor(isUnsupported: (error: unknown) => boolean, options?: Options) {
    this.#isUnsupported = isUnsupported;
    this.#options = { digestOf: sha256, minPlainReads: MAX_PLAIN_READS, ...options };
  }

  /** @param fetch selects the row. Given a digest, it must replace a value that has this digest with null */
  async read(fetch: (digest?: string) => Promise<Fetched>): Promise<string | null> {
    // A concurrent call can change `#known` before the reply arrives.
    const known = this.#plainReadsLeft > 0 ? null : this.#known;
    if (this.#plainReadsLeft > 0) this.#plainReadsLeft--;
    let row: Fetched;
    try {
      row = await fetch(known?.digest);
      if (known !== null) this.#rejections = 0;
    } catch (error) {
      if (known === null || !this.#isUnsupported(error)) throw error;
      row = await fetch();
      this.#plainReadsLeft = Math.min(this.#options.minPlainReads * 2 ** this.#rejections++, MAX_PLAIN_READS);
    }
    const value = row === undefined ? null : (row.value ?? known?.value ?? null);
    if (value !== null) this.remember(value, row?.digest);
    return value;
  }

  remember(value: string, serverDigest?: string): void {
    if (serverDigest === undefined && value === this.#known?.value) return;
    const digest = value.length > MIN_LENGTH ? (serverDigest ?? this.#options.digestOf(value)) : undefined;
    this.#known = digest === undefined ? null : { value, digest };
  }

  forget(): void {
    this.#known = null;
  }
}

/** Servers in FIPS mode lack MD5. */
function sha256(value: string): string | undefined {
  return builtInModule<typeof import('node:crypto')>('node:crypto')
    ?.createHash('sha256')
    .update(value)
    .digest('hex');
}
