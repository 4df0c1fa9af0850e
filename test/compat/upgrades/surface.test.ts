import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, test } from 'vitest';
import { Previous, RECENT } from '../../support/previous-release.js';
import { surfaceOf } from './surface.js';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
const missing = (before: Iterable<string>, now: ReadonlySet<string>): readonly string[] =>
  [...before].filter((name) => !now.has(name));

function flagsOf(root: string): ReadonlySet<string> {
  const help = (...command: readonly string[]): string =>
    execFileSync(process.execPath, [join(root, 'dist/cli/main.js'), ...command, '--help'], {
      encoding: 'utf8',
    });
  const commands = [...help().matchAll(/^ {2}raftbeat ([a-z]+)/gm)].map(([, name]) => name as string);
  return new Set(
    commands.flatMap((name) => [
      name,
      ...(help(name).match(/--[a-z][\w-]*/g) ?? []).map((flag) => `${name} ${flag}`),
    ]),
  );
}

const now = surfaceOf(ROOT);
const currentFlags = flagsOf(ROOT);

describe.each(RECENT)('compared with release %s, this version', (version) => {
  const previous = new Previous(version);
  afterAll(() => previous[Symbol.dispose]());
  const before = surfaceOf(previous.root);

  test('still has every export, member, option, event and error code', () => {
    for (const known of [
      '. RaftNode.whileLeader',
      ". RaftErrorCode 'BUSY'",
      './http HttpTransportOptions.secret',
      '. RaftEvents.makeLeader',
    ])
      expect(before.names).toContain(known);
    expect(missing(before.names, now.names)).toEqual([]);
  });

  test('adds no required field to the options types or to the interfaces that users implement', () => {
    expect(before.required).toContain('. RaftNodeOptions.ip');
    const ofKnownTypes = [...now.required].filter((name) => before.names.has(name.replace(/\.\w+$/, '')));
    expect(ofKnownTypes).toContain('. RaftNodeOptions.ip');
    expect(missing(ofKnownTypes, before.required)).toEqual([]);
  });

  test('still has every CLI command and flag', () => {
    const flags = flagsOf(previous.root);
    expect(flags).toContain('state --json');
    expect(missing(flags, currentFlags)).toEqual([]);
  });
});
