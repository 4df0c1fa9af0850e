import { test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { FaultyRun } from '../../support/schedules/faulty-run.js';

forbidUnhandledRejections();

test.each(Array.from({ length: 120 }, (_, at) => 3 + at))(
  'a schedule loses no run and repeats no recorded success under random faults (seed %d)',
  (seed) => new FaultyRun(seed).check(),
);
