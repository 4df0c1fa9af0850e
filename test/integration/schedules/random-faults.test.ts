import { test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { FaultyRun } from '../../support/schedules/faulty-run.js';

forbidUnhandledRejections();

test.each(Array.from({ length: 120 }, (_, at) => 3 + at))(
  'under random faults, a schedule neither loses runs nor repeats successful runs (seed %d)',
  (seed) => new FaultyRun(seed).check(),
);
