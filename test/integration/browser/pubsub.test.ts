import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, expect, test } from 'vitest';
import { closeBrowser, openPage } from '../../support/servers/chromium.ts';

afterAll(closeBrowser);

test('nodes on PubSubTransport elect a leader and fail over in a browser', async () => {
  const page = await openPage('about:blank');
  const errors: Error[] = [];
  page.on('pageerror', (error) => errors.push(error));
  const { outputFiles } = await build({
    entryPoints: [fileURLToPath(new URL('pubsub-page.ts', import.meta.url))],
    bundle: true,
    write: false,
    platform: 'browser',
    globalName: 'program',
  });
  await page.addScriptTag({ content: outputFiles[0]!.text });
  const { leaders, warnings } = await page.evaluate<Record<string, string[]>>('program.failOver()');
  expect(new Set(leaders).size).toBe(2);
  expect(warnings).toContain('BAD_MESSAGE');
  expect(errors).toEqual([]);
});
