import files from 'node:fs/promises';
import { NacosDatumFiles } from 'raftbeat/nacos';
import { expect, test, vi } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { makeDirectory } from '../../support/temp-directory.ts';
import { publishSpies } from '../../support/transports/http-based.ts';

test('NacosDatumFiles loads all datums with only a few files open at a time', async () => {
  const [directory, remove] = await makeDirectory();
  cleanups.push(remove);
  const store = new NacosDatumFiles(directory);
  const keys = Array.from({ length: 70 }, (_, at) => `key ${at}`);
  await Promise.all(keys.map((key) => store.write({ key, value: {}, timestamp: 1 })));

  const { readFile } = files;
  let [open, mostOpen] = [0, 0];
  vi.spyOn(files, 'readFile').mockImplementation((...args) => {
    mostOpen = Math.max(mostOpen, ++open);
    return readFile(...args).finally(() => open--);
  });
  publishSpies();
  expect((await store.open()).map(({ key }) => key).sort()).toEqual(keys.sort());
  expect(mostOpen).toBe(32);
});
