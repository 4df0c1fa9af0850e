import { expect, test } from 'vitest';
import { seedCount } from '../../support/brief.ts';
import { expectToPass } from '../../support/expect-to-pass.ts';
import { LONE_VOTER_SKIPS_WAIT } from '../seeded-bugs/lone-voter.ts';
import { planted } from '../seeded-bugs/wrong.ts';
import { type ListChangeOptions, ListChanges } from './list-changes.ts';

async function checkSeeds(count: number, options: ListChangeOptions): Promise<void> {
  for (let seed = 1; seed <= count; seed++) await new ListChanges(seed, options).check();
}

test.each([0, 2])('with %i groups, adding or removing one member per deploy is safe', async (groups) => {
  await expectToPass(() => checkSeeds(seedCount(60), { groups }));
});

test('replacing a member in one deploy can give a term two leaders', async () => {
  await expect(checkSeeds(60, { swaps: true })).rejects.toThrow(/S1|S2/);
});

test('the simulator finds a node that becomes the only voter and skips its startup wait', async () => {
  await expect(planted([LONE_VOTER_SKIPS_WAIT], () => checkSeeds(60, { size: 2 }))).rejects.toThrow('S2');
});
