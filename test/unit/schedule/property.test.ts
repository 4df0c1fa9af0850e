import { test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.js';
import { FaultyRun } from '../../support/schedules/property.js';

forbidUnhandledRejections();

test.each([1, 2])('loses no tick and repeats no recorded success under the faults of seed %d', (seed) =>
  new FaultyRun(seed).check(),
);
