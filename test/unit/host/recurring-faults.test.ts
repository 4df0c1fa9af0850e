import { describe, test } from 'vitest';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { seeds, slowTest } from '../../support/sweeps.ts';
import { RecurringFaults } from '../../support/virtual/recurring-faults.ts';

forbidUnhandledRejections();

describe('hosts come to rest with even shares', () => {
  test('after a load peak, if two hosts beside a witness stall whenever they are overloaded', () =>
    new RecurringFaults(1, {
      priorities: [1, 1, 0],
      recurrences: [{ fault: 'stall', on: 'each', every: 30 }],
      stallsAfter: 20,
    }).check());

  slowTest.each(seeds(50))('after random recurring faults (seed %i)', (seed) =>
    new RecurringFaults(seed).check(),
  );
});
