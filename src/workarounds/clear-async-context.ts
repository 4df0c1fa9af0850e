/**
 * The names of the private symbols under which an `AsyncResource` holds `AsyncLocalStorage` values. The first
 * is the default. With `--no-async-context-frame`, Node 26.2 uses the second, and Node 26.15 the third.
 */
const CONTEXT_SYMBOLS = ['context_frame', 'kResourceStore', 'kAsyncLocalStorageContext'];

/**
 * Removes all `AsyncLocalStorage` values from an `AsyncResource`, because Node has no API that creates an
 * empty context. If Node renames the symbols, the resource silently keeps its values.
 */
export function clearAsyncContext(resource: object): void {
  for (const symbol of Object.getOwnPropertySymbols(resource))
    if (CONTEXT_SYMBOLS.includes(symbol.description ?? '')) Reflect.set(resource, symbol, undefined);
}
