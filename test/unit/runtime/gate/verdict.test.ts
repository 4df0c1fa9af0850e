import { expect, test } from 'vitest';
import { findingOf } from '../../../../src/runtime/gate/agreement.ts';
import { judgeVoters } from '../../../../src/runtime/gate/verdict.ts';
import { A, B, C, L } from '../../../support/constants.ts';
import { KINDS, ledByA } from './kit.ts';

test.each(KINDS)('on %s, only the strict gate counts a failed call', async (kind) => {
  const { world, network, restart, breakCalls } = await ledByA(kind);
  breakCalls(C);
  await restart(B);
  const queryAll = () =>
    Promise.all([
      findingOf('spare', Promise.reject(new Error('down'))),
      ...[B, A, C].map((ip) => findingOf(ip, network.receive(ip, { type: 'state' }))),
    ]);
  const judge = (isStrict: boolean) => world.settle(judgeVoters({ queryAll, isStrict }), L);
  const failedCall = expect.stringContaining(`${B} has not been able to call ${C}`);
  expect(await judge(false)).toMatchObject({
    problems: [],
    tolerated: [failedCall],
    health: { failuresTolerated: 1 },
  });
  expect(await judge(true)).toMatchObject({ problems: ['spare: Error: down', failedCall], tolerated: [] });
  expect(await network.receive(B, { type: 'metrics' })).not.toHaveProperty('unreached');
});
