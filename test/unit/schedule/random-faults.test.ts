import { test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { FaultyRun } from '../../support/schedules/faulty-run.ts';
import { seeds } from '../../support/sweeps.ts';

forbidUnhandledRejections();

test.each(seeds(2))(
  'under random failures, a schedule neither loses a run nor repeats a run recorded as successful (seed %d)',
  (seed) => new FaultyRun(seed).check(),
);
