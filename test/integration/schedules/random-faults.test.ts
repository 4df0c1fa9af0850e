import { test } from 'vitest';
import { seedCount } from '../../support/brief.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { FaultyRun } from '../../support/schedules/faulty-run.ts';

forbidUnhandledRejections();

test.each(Array.from({ length: seedCount(120) }, (_, at) => 3 + at))(
  'under random faults, a schedule neither loses runs nor repeats successful runs (seed %d)',
  (seed) => new FaultyRun(seed).check(),
);
