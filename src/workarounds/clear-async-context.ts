/**
 * The names of the private symbols under which an `AsyncResource` holds `AsyncLocalStorage` values. The first
 * is used with `--no-async-context-frame`, and the second otherwise.
 */
const CONTEXT_SYMBOLS = ['kResourceStore', 'context_frame'];

/**
 * Removes all `AsyncLocalStorage` values from an `AsyncResource`, because Node has no API that creates an
 * empty context. If Node renames the symbols, the resource silently keeps its values.
 */
export function clearAsyncContext(resource: object): void {
  for (const symbol of Object.getOwnPropertySymbols(resource))
    if (CONTEXT_SYMBOLS.includes(symbol.description ?? '')) Reflect.set(resource, symbol, undefined);
}
