// Data that releases of raftbeat have written. fixtures/stored/README.md describes each fixture.
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { gunzipSync } from 'node:zlib';

const ROOT = fileURLToPath(new URL('fixtures/stored', import.meta.url));

/** Returns the fixtures of one kind, as in `registry/0.1.0`. Each is named after the release that wrote it. */
export function fixturesOf(kind: string): readonly string[] {
  return readdirSync(join(ROOT, kind))
    .filter((name) => name.endsWith('.json'))
    .map((name) => `${kind}/${name.slice(0, -'.json'.length)}`);
}

export function readFixture<Content>(fixture: string): Content {
  return JSON.parse(readFileSync(join(ROOT, `${fixture}.json`), 'utf8'));
}

/** Copies the files of a fixture into `directory`, and unpacks those that are compressed. */
export function copyFixture(fixture: string, directory: string): void {
  mkdirSync(directory, { recursive: true });
  for (const name of readdirSync(join(ROOT, fixture))) {
    const bytes = readFileSync(join(ROOT, fixture, name));
    if (name.endsWith('.gz')) writeFileSync(join(directory, name.slice(0, -3)), gunzipSync(bytes));
    else writeFileSync(join(directory, name), bytes);
  }
}
