import { describe, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { Operations } from '../../support/schedules/operations.js';
import { KINDS } from '../../support/schedules/service.js';

forbidUnhandledRejections();

const SEEDS = Array.from({ length: Number(process.env['SCHEDULE_SEEDS'] ?? 30) }, (_, at) => 1 + at);

test.each([371, 389, 742])(
  'when deleting the schedule state loses a run, the loss is reported even if an older attempt finishes later (seed %d)',
  (seed) => new Operations('nodes', seed).check(),
);

describe.each(KINDS)('on %s,', (kind) => {
  test.each(SEEDS)(
    'during random deploys and faults, no scheduled run is dropped without a report (seed %d)',
    (seed) => new Operations(kind, seed).check(),
  );
});
