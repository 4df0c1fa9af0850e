import { readFileSync } from 'node:fs';

/**
 * Returns the status page's HTML. The build inlines the file, so that it also works in a bundle.
 */
export function statusPage(): string {
  return readFileSync(new URL('status-page.html', import.meta.url), 'utf8');
}
