import { textOf } from '../core/errors.js';

/** How many errors to include. The limit also prevents endless recursion if the causes form a cycle. */
const MAX_ERRORS = 10;

/**
 * Describes an error together with the errors that it wraps. The message alone is often useless: `fetch` only
 * says "fetch failed", and a failed connection to a host with several addresses is an `AggregateError` with
 * an empty message.
 */
export function reasonOf(error: unknown): string {
  let remaining = MAX_ERRORS;
  const describe = (current: unknown): string => {
    if (remaining-- <= 0) return '';
    if (typeof current !== 'object' || current === null) return String(current);
    const { message, cause, errors } = current as Record<string, unknown>;
    const own = typeof message === 'string' ? message : '';
    const wrapped = [errors, cause].flat().filter((each) => each !== undefined && each !== null);
    const details = [...new Set(wrapped.map(describe))].filter((detail) => !own.includes(detail));
    return [own, details.join('; ')].filter((part) => part !== '').join(': ') || withoutMessage(current);
  };
  return textOf(error, describe);
}

/** Describes a thrown object that has no message, such as a `Response` or the body of an API's reply. */
function withoutMessage(thrown: object): string {
  const { code, statusCode, status = statusCode, statusText, error } = thrown as Record<string, unknown>;
  const parts = [code, status, statusText, Object(error).message ?? error].filter((part) =>
    ['string', 'number'].includes(typeof part),
  );
  return parts.join(' ').trim() || String(thrown);
}
