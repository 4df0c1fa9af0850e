import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { Previous, RELEASED } from '../../support/previous-release.js';
import { breakingChanges } from './declarations.js';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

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

describe('compared with the last release, this version', () => {
  test('has no breaking change in its types', () => {
    using previous = new Previous(RELEASED.at(-1));
    expect(breakingChanges(previous.root, ROOT)).toEqual([]);
  });

  test('still has every CLI command and flag', () => {
    using previous = new Previous(RELEASED.at(-1));
    const [before, now] = [flagsOf(previous.root), flagsOf(ROOT)];
    expect(before).toContain('state --json');
    expect([...before].filter((flag) => !now.has(flag))).toEqual([]);
  });
});

describe('the comparison of types', () => {
  type Edit = readonly [file: string, from: string | RegExp, to: string];

  /** Compares a release with an edited copy of its declarations. */
  function breaksAfter(...edits: readonly Edit[]): readonly string[] {
    using original = new Previous('0.7.0');
    using edited = new Previous('0.7.0');
    for (const [file, from, to] of edits) {
      const path = join(edited.dist, `${file}.d.ts`);
      const text = readFileSync(path, 'utf8');
      expect(text).toMatch(from);
      writeFileSync(path, text.replace(from, to));
    }
    return breakingChanges(original.root, edited.root);
  }

  test('reports inputs that accept less', () => {
    expect(
      breaksAfter(
        ['replicas/mysql/index', / \| URL/g, ''],
        ['replicas/mysql/index', '@default 50_000', '@default 60_000'],
        ['schedule/options', 'retryDelaysMs?: readonly number[]', 'retryDelaysMs?: number[]'],
        ['schedule/options', 'timeZone?:', 'timeZone:'],
        ['schedule/options', 'maxAttempts?:', 'attempts?:'],
        ['schedule/options', 'timeoutMs?: number | undefined', 'timeoutMs?: number'],
        ['replicas/record', 'interface SharedRecord {', '$& remove(): void;'],
        ['jobs/index', 'ReplicaOptions<AnyKind>', '$&, name: string'],
      ),
    ).toEqual(
      expect.arrayContaining([
        'MysqlOptions.connectionLifetimeMs: the default was 50000, is now 60000',
        'ScheduleOptions.maxAttempts: was removed',
        'ScheduleOptions.retryDelaysMs: was readonly number[], is now number[]',
        'ScheduleOptions.timeZone: is now required',
        'ScheduleOptions.timeoutMs: no longer includes undefined',
        'SharedRecord.remove: is new and required',
        'inMysql(urlOrOptions): no longer includes URL',
        'startJobs: requires more arguments',
      ]),
    );
  });

  test('reports outputs that promise less', () => {
    expect(
      breaksAfter(
        ['jobs/index', 'function startJobs', 'function beginJobs'],
        ['core/errors', " | 'BUSY'", ''],
        ['core/events', 'makeLeader:', 'newLeader:'],
        ['node/node', 'isLeader(): boolean', '$& | null'],
        ['schedule/options', 'attempt: number', 'attempt?: number'],
        ['schedule/options', 'scheduledAt: Date', 'scheduledAt: number'],
      ),
    ).toEqual(
      expect.arrayContaining([
        'startJobs: is no longer exported from ./jobs',
        'RaftErrorCode: no longer includes "BUSY"',
        'RaftEvents.makeLeader: was removed',
        'RaftNode.isLeader(): can now be null',
        'ScheduleContext.attempt: is now optional',
        'ScheduleContext.scheduledAt: was Date, is now number',
      ]),
    );
  });

  test('reports exports that can no longer be used as before', () => {
    expect(
      breaksAfter(
        ['replicas/index', 'export { inMongo, type', 'export type { inMongo,'],
        ['core/peer-set', ' majorityCount(', ' protected majorityCount('],
        ['testing/memory-record', 'declare class', 'declare abstract class'],
        ['schedule/control', 'interface RunNowOptions', '$&<T>'],
        ['schedule/control', /: RunNowOptions/g, '$&<unknown>'],
      ),
    ).toEqual(
      expect.arrayContaining([
        'inMongo: is no longer exported from ./replicas',
        'RaftPeerSet.majorityCount: is now protected',
        'MemoryRecord: is now abstract',
        'RunNowOptions: requires more type arguments',
      ]),
    );
  });

  test('reports a removed subpath, even one without types', () => {
    using original = new Previous('0.7.0');
    using edited = new Previous('0.7.0');
    const path = join(edited.root, 'package.json');
    writeFileSync(path, readFileSync(path, 'utf8').replace('"./package.json":', '"./manifest.json":'));
    expect(breakingChanges(original.root, edited.root)).toEqual(['./package.json: is no longer exported']);
  });

  test('accepts additions and wider inputs', () => {
    expect(
      breaksAfter(
        ['jobs/index', 'export interface Jobs', 'export declare function stopJobs(): void;\n$&'],
        ['jobs/index', 'ReplicaOptions<AnyKind>', '$&, name?: string'],
        ['core/errors', " | 'BUSY'", "$& | 'IDLE'"],
        ['core/events', 'makeLeader:', 'newLeader: () => void; $&'],
        ['node/node', 'isLeader(): boolean;', '$& isFollower(): boolean;'],
        ['schedule/options', 'cron: string;', 'cron: string | number; jitterMs?: number;'],
        ['schedule/options', 'attempt: number;', '$& isLate?: boolean;'],
      ),
    ).toEqual([]);
  });
});
