import { test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { FaultyRun } from '../../support/schedules/faulty-run.js';

forbidUnhandledRejections();

test.each([1, 2])(
  'a schedule loses no run and repeats no recorded success under random faults (seed %d)',
  (seed) => new FaultyRun(seed).check(),
);
