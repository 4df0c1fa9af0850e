import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { seedCount } from '../../support/brief.ts';
import { buildProgram } from '../../support/bundled.ts';
import { compiled } from '../../support/compiled.ts';
import type { RuleName } from '../../support/replicas/rules.ts';

test('replicas stay safe and recover in simulated runs with clock drift, pauses, partitions and crashes', async () => {
  const program = await compiled(new URL('seeds.ts', import.meta.url));
  const { stdout: leaderships } = await promisify(execFile)(process.execPath, [program]);
  expect(Number(leaderships)).toBeGreaterThan(3 * seedCount(1_000));
});

type Mutant = readonly [rule: number, caughtBy: RuleName, file: string, find: string, replace: string];

/** Each mutant removes all or part of a rule in section 6 of the protocol. */
const MUTANTS: readonly Mutant[] = [
  [
    1,
    'two replicas with the same label and random numbers do not share the lease',
    'record-lease',
    'crypto.randomUUID()',
    "'worker'",
  ],
  [2, 'a healthy leader stays the leader', 'record-lease', '++this.#sequence', '0'],
  [
    3,
    "a leader does not renew another replica's entry",
    'record-lease',
    "this.ownTerm === term, { state: 'held'",
    "true, { state: 'held'",
  ],
  [
    4,
    "a replica waits for the holder's timeout, not its own",
    'record-lease',
    'this.turns.deferralMs : entry.timeoutMs',
    'this.turns.deferralMs : this.#options.timing.leaderTimeoutMs',
  ],
  [
    4,
    'a slow read does not shorten the wait for the lease to expire',
    'record-lease',
    'async #read(): Promise<boolean> {',
    `async #read() {
      const [sentAt, before] = [this.#options.clock.now(), this.#value];
      const exists = await this.originalRead();
      if (this.#value !== before) this.expiresAt -= this.#options.clock.now() - sentAt;
      return exists;
    }
    async originalRead() {`,
  ],
  [
    5,
    'a failed swap does not extend the lease',
    'arbiter',
    'this.#onFailure(error, true);',
    'if (error) return true;',
  ],
  [
    5,
    'a lost reply does not depose the leader',
    'record-lease',
    'timeoutMs })) return true;\n      await this.refresh();',
    'timeoutMs })) return true;',
  ],
  [
    6,
    'a stopping leader renews the lease until its job has ended, then releases it',
    'replica',
    'store: NO_STORE',
    'store: NO_STORE, handoverMs: 0',
  ],
  [
    6,
    'a stopping leader renews the lease until its job has ended, then releases it',
    'record-lease',
    "state: 'released', term",
    "state: 'held', term",
  ],
  [
    7,
    'a deleted record counts as held, even for a replica that found it missing before',
    'record-lease',
    'term: this.highestTerm, timeoutMs',
    'term: this.highestTerm, timeoutMs: this.entry ? 1 : timeoutMs',
  ],
  [
    8,
    'a replica that has seen a later term waits a full timeout for a released lease from a backup',
    'record-lease',
    'this.#id && term >= this.highestTerm',
    'this.#id',
  ],
  [
    8,
    'a leader that resigns leaves the lease to another replica',
    'record-lease',
    'writer !== this.#id',
    'true',
  ],
  [
    8,
    'after a graceful shutdown, a new replica leads within a tenth of a timeout',
    'record-lease',
    'this.#isHandover(entry) ?',
    'false ?',
  ],
  [
    9,
    'tokens increase after the record and all replicas are lost',
    'arbiter',
    'this.#options.clock.wallNow()',
    '0',
  ],
  [
    10,
    'a hung call is abandoned in time to keep the lease',
    'record-client',
    'clock.afterMail(timeOut)',
    '{}',
  ],
  [
    10,
    'a leader sends a slow database one call at a time, and skips outdated heartbeats',
    'arbiter',
    'this.#waiting?.settle(false);\n      this.#waiting =',
    'this.#waiting ??=',
  ],
  [
    11,
    "a candidate that lost with a higher term follows the winner and reports the record's term",
    'arbiter',
    'Math.max(acceptable, ',
    'Math.max(',
  ],
  [
    12,
    'a replica uses the record through a dedicated connection, and closes it when it stops',
    'record-lease',
    'this.#dedicated ?? options.record',
    'options.record',
  ],
  [
    13,
    'no replica reports a leader while writes commit but their replies are lost',
    'record-lease',
    'candidate: true',
    'candidate: false',
  ],
  [
    14,
    'after an outage, the holder leads again although a follower reconnects first',
    'arbiter',
    'this.lease.giveHolderHeadStart();',
    '{}',
  ],
];

test.each(MUTANTS)(
  'a seeded bug in replica rule %i is caught by the scenario "%s"',
  async (rule, caughtBy, file, find, replace) => {
    const source = new URL('../../support/replicas/rules.ts', import.meta.url);
    const built = new URL(`../../../node_modules/.cache/raftbeat/replicas/rule-${rule}.mjs`, import.meta.url);
    await buildProgram(fileURLToPath(source), fileURLToPath(built), [
      { file: `replicas/${file}.ts`, find, replace },
    ]);
    const script = 'import(process.argv[1]).then(({ checkRule }) => checkRule(process.argv[2]))';
    await expect(promisify(execFile)(process.execPath, ['-e', script, built.href, caughtBy])).rejects.toThrow(
      'ERR_ASSERTION',
    );
  },
);
