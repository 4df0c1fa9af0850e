import { test } from 'vitest';
import { seedCount } from '../../support/brief.js';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { FaultyRun } from '../../support/schedules/faulty-run.js';

forbidUnhandledRejections();

test.each(Array.from({ length: seedCount(120) }, (_, at) => 3 + at))(
  'under random faults, a schedule neither loses runs nor repeats successful runs (seed %d)',
  (seed) => new FaultyRun(seed).check(),
);
