import { describe, test } from 'vitest';
import { seedCount } from '../../support/brief.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { Operations } from '../../support/schedules/operations.js';
import { KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

const SEEDS = Array.from(
  { length: Number(process.env['SCHEDULE_SEEDS'] ?? seedCount(30)) },
  (_, at) => 1 + at,
);

test.each([371, 389, 742])(
  'if the schedule state is deleted, every lost run is still reported (seed %d)',
  (seed) => new Operations('nodes', seed).check(),
);

describe.each(KINDS)('when the schedule runs on %s,', (kind) => {
  test.each(SEEDS)(
    'during random deploys and faults, every dropped scheduled run is reported (seed %d)',
    (seed) => new Operations(kind, seed).check(),
  );
});
