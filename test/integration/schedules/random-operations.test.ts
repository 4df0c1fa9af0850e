import { describe, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { Operations } from '../../support/schedules/operations.js';
import { KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

const SEEDS = Array.from({ length: Number(process.env['SCHEDULE_SEEDS'] ?? 30) }, (_, at) => 1 + at);

test.each([371, 389, 742])(
  'a run that is lost when the schedule state is deleted is still reported if an older attempt ends afterwards (seed %d)',
  (seed) => new Operations('nodes', seed).check(),
);

describe.each(KINDS)('on %s,', (kind) => {
  test.each(SEEDS)(
    'every due run completes or is reported during random deploys and faults (seed %d)',
    (seed) => new Operations(kind, seed).check(),
  );
});
