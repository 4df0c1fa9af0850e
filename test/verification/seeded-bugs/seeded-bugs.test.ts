import { describe, expect, test } from 'vitest';
import { DEFECTS } from './list.ts';
import { planted } from './wrong.ts';

describe('a seeded bug is detected if it breaks this rule:', () => {
  test.each(DEFECTS.map((defect) => [defect.rule, defect] as const))('%s', async (_rule, defect) => {
    expect(await planted(defect.plants, defect.foundBy)).not.toBeNull();
  });
});
