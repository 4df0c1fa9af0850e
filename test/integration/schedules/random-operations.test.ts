import { describe, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { Operations } from '../../support/schedules/operations.js';
import { KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

const SEEDS = Array.from({ length: Number(process.env['SCHEDULE_SEEDS'] ?? 30) }, (_, at) => 1 + at);

test.each([371, 389, 742])(
  'a run that is lost because the schedule state was deleted is reported, even if an older attempt finishes after the deletion (seed %d)',
  (seed) => new Operations('nodes', seed).check(),
);

describe.each(KINDS)('when the schedule runs on %s,', (kind) => {
  test.each(SEEDS)(
    'during random deploys and faults, no scheduled run is dropped without a report (seed %d)',
    (seed) => new Operations(kind, seed).check(),
  );
});
