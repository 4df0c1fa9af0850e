import { describe, test } from 'vitest';
import { seedCount } from '../../support/brief.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { Cancels } from '../../support/schedules/cancels.js';
import { LongRuns } from '../../support/schedules/long-runs.js';
import { Operations } from '../../support/schedules/operations.js';
import { KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

const SEEDS = Array.from(
  { length: Number(process.env['SCHEDULE_SEEDS'] ?? seedCount(30)) },
  (_, at) => 1 + at,
);

test.each([371, 389, 742])(
  'if the schedule state is deleted, every lost run is still reported (seed %d)',
  (seed) => new Operations('nodes', seed, undefined, { usesRecord: false }).check(),
);

test.each([75_178, 75_432])(
  'if the state is deleted while the cron expression changes, every lost run is still reported (seed %d)',
  (seed) => new Operations('nodes', seed).check(),
);

describe.each(KINDS)('when the schedule runs on %s,', (kind) => {
  test.each(SEEDS)(
    'during random deploys and faults, every dropped scheduled run is reported (seed %d)',
    (seed) => new Operations(kind, seed).check(),
  );

  test.each(SEEDS)(
    'with runLeaseMs, a job that ignores its signal never overlaps, and its result is stored (seed %d)',
    (seed) => new LongRuns(kind, seed).check(),
  );

  test.each(SEEDS)(
    'amid crashes, handovers and outages, a cancel stops only its own run, for good (seed %d)',
    (seed) => new Cancels(kind, seed).check(),
  );
});
