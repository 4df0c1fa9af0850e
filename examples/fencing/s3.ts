/**
 * Fencing in an object store with conditional writes, such as S3. The token is stored in the object, and each
 * write is a compare-and-swap on its ETag.
 *
 * This example sends unsigned requests. With the AWS SDK, set `IfMatch` or `IfNoneMatch` on a
 * `PutObjectCommand`.
 */
import type { Guarded } from './guarded.ts';

/** The statuses of a lost race: 409 for a concurrent conditional write, and 412 for a failed precondition. */
const CONFLICT_STATUSES: readonly number[] = [409, 412];

interface Version {
  readonly etag: string;
  readonly token: number;
  readonly value: string;
}

export async function inS3(url: string): Promise<Guarded> {
  async function fetchCurrent(): Promise<Version | null> {
    const response = await fetch(url);
    if (response.status === 404) return null;
    if (!response.ok) throw new Error(`GET ${url}: ${response.status}`);
    return { etag: response.headers.get('etag') ?? '', ...JSON.parse(await response.text()) };
  }

  async function write(token: number, value: string): Promise<boolean> {
    for (;;) {
      const last = await fetchCurrent();
      if (last !== null && last.token > token) return false;
      const condition: Record<string, string> =
        last === null ? { 'if-none-match': '*' } : { 'if-match': last.etag };
      const body = JSON.stringify({ token, value });
      const { ok, status } = await fetch(url, { method: 'PUT', headers: condition, body });
      if (ok) return true;
      if (!CONFLICT_STATUSES.includes(status)) throw new Error(`PUT ${url}: ${status}`);
    }
  }

  return {
    write,
    read: async () => {
      const last = await fetchCurrent();
      return last === null ? null : { token: last.token, value: last.value };
    },
    close: async () => {},
  };
}
