// Transcripts record what the policy for failed jobs does in chosen stories. This test states what users need from
// it in every short story: a job ends up on an instance where it works, and leadership then stays there.
import { describe, expect, test } from 'vitest';
import { Story } from '../../support/jobs/story.js';
import { KINDS, type Kind } from '../../support/schedules/service.js';
import { sweep } from '../../support/sweeps.js';

const FAULTS = [
  'break poller leader',
  'break poller followers',
  'break poller all',
  'fail-once poller leader',
];
const SEQUELS = [...FAULTS, 'repair poller leader', 'resign'];

const SETUPS = {
  alone: ['jobs poller', 'run 5'],
  'beside a broken mailer': ['jobs poller mailer', 'break mailer all', 'run 60'],
};

const STUCK_ON_VOTERS = [
  'beside a broken mailer: break poller leader, break poller leader',
  'beside a broken mailer: break poller leader, fail-once poller leader',
  'beside a broken mailer: break poller leader, resign',
  'beside a broken mailer: fail-once poller leader, break poller leader',
];

/** The stories that leave the poller on a broken instance. This list may only shrink. */
const EXCEPTIONS: Readonly<Record<Kind, readonly string[]>> = {
  nodes: STUCK_ON_VOTERS,
  groups: STUCK_ON_VOTERS,
  replicas: ['beside a broken mailer: break poller leader, break poller leader'],
};

function storiesOf(firsts: readonly string[], seconds: readonly string[]): [string, string[]][] {
  return Object.entries(SETUPS).flatMap(([company, setup]) =>
    firsts.flatMap((first) =>
      seconds.map((second): [string, string[]] => [
        `${company}: ${first}, ${second}`,
        [...setup, first, 'run 30', second, 'run 25'],
      ]),
    ),
  );
}

describe.each(KINDS)('on %s, a poller settles where it works', (kind) => {
  test.each(sweep(storiesOf(FAULTS, SEQUELS)))('%s', async (name, commands) => {
    const story = new Story(kind);
    for (const command of commands) await story.perform(command);
    const works = story.canRun('poller') && !EXCEPTIONS[kind].includes(name);
    expect(await story.perform('run 10')).toMatch(
      new RegExp(`^poller ${works ? 100 : 0}%.*; new leaders: none$`),
    );
  });
});
