/** Stands for the digest of a value that the server has not hashed yet. */
export const UNKNOWN_DIGEST = '';

const HASH = { $toHashedIndexKey: '$value' };

/**
 * Returns a projection that adds the value's hash as `digest`, and omits the value if its hash is `known`. Only
 * the server computes hashes, so nothing depends on its algorithm.
 */
export function unlessDigestIs(known: string): object {
  // Compare numbers, because a collation can treat different strings as equal.
  const ifChanged = { $cond: [{ $eq: [HASH, { $toLong: known }] }, '$$REMOVE', '$value'] };
  // A string arrives unchanged, however the client decodes 64-bit integers.
  return { digest: { $toString: HASH }, value: known === UNKNOWN_DIGEST ? 1 : ifChanged };
}
