import type { AuthPlugin, ConnectionOptions } from 'mysql2';
import { reasonOf } from '../../runtime/reason.ts';

/**
 * Makes the plugins reject only with plain errors. mysql2 assigns a `code` to whatever a plugin throws. For a
 * `DOMException`, such as the timeout of `fetch`, that throws again and crashes the process.
 */
export function withPlainErrors(
  plugins: NonNullable<ConnectionOptions['authPlugins']>,
): Record<string, AuthPlugin> {
  const guard =
    (plugin: AuthPlugin): AuthPlugin =>
    (context) => {
      const step = plugin(context);
      return async (data) => {
        try {
          return (await step(data)) as Buffer;
        } catch (cause) {
          throw new Error(reasonOf(cause), { cause });
        }
      };
    };
  return Object.fromEntries(Object.entries(plugins).map(([name, plugin]) => [name, guard(plugin)]));
}
