import { expect, test } from 'vitest';
import { Calendar } from '../../../src/schedule/calendar/calendar.ts';
import type { Registration } from '../../../src/schedule/registration.ts';
import { replacesFromMs } from '../../../src/schedule/running/switch.ts';
import { INITIAL, withDefinition } from '../../../src/schedule/state/state.ts';

/** Both expressions contain the run at 10 s, and the switch follows two seconds later. */
const SWITCH = {
  oldId: new Calendar('* * * * * *', 'UTC').id,
  cron: '10 * * * * *',
  cursorMs: 0,
  registeredAtMs: 0,
  activeSinceMs: 12_000,
  failoverMs: 200_000,
};

test.each<[string, Partial<typeof SWITCH>, number]>([
  ['just before a shared run that precedes the switch', {}, 9_999],
  ['just before a shared run at the moment of the switch', { activeSinceMs: 10_000 }, 9_999],
  ['the switch, if the shared run follows it', { activeSinceMs: 9_500 }, 9_500],
  ['the switch, if the shared run was made', { cursorMs: 10_000 }, 12_000],
  ['the switch, if the shared run precedes the registration', { registeredAtMs: 11_000 }, 12_000],
  ['the switch, if the shared run is older than a failover', { failoverMs: 1_000 }, 12_000],
  ['the switch, if the old expression is unreadable', { oldId: 'unknown UTC' }, 12_000],
  ['just before the last run that is compared', { cron: '40 1 * * * *', activeSinceMs: 110_000 }, 99_999],
  [
    'the switch, if there are too many runs to compare',
    { cron: '41 1 * * * *', activeSinceMs: 110_000 },
    110_000,
  ],
])('a new expression counts from %s', (_, changes, expected) => {
  const { oldId, cron, cursorMs, failoverMs, ...seen } = { ...SWITCH, ...changes };
  const registration = { calendar: new Calendar(cron, 'UTC'), seen, failoverMs } as Registration;
  const state = { ...withDefinition(INITIAL, oldId, 0, 0), cursorMs };
  expect(replacesFromMs(registration, state, seen.activeSinceMs)).toBe(expected);
});

test.each([
  ['counts from the switch if no run was due', 5_000, 5_000],
  ['resumes where the old one stopped if a run was due', 10_000, 0],
])('a new spelling %s', (_, activeSinceMs, expected) => {
  const seen = { registeredAtMs: activeSinceMs, activeSinceMs };
  const registration = { calendar: new Calendar('10 * * * * 0-6', 'UTC'), seen, failoverMs: 1_000 };
  const state = withDefinition(INITIAL, new Calendar('10 * * * * *', 'UTC').id, 0, 0);
  expect(replacesFromMs(registration as Registration, state, activeSinceMs)).toBe(expected);
});
