// Transcripts record what the policy for failed jobs does in chosen stories. This test states what users need from
// it in every short story: a job ends up on an instance where it works, and leadership then stays there.
import { describe, expect, test } from 'vitest';
import { Story } from '../../support/jobs/story.ts';
import { KINDS, type Kind } from '../../support/schedules/service.ts';
import { slowTest, sweep } from '../../support/sweeps.ts';

const FAULTS = [
  'break poller leader',
  'break poller followers',
  'break poller all',
  'fail-once poller leader',
];
const SEQUELS = [...FAULTS, 'repair poller leader', 'resign'];
const SWITCHES = ['stand-by leader', 'stand-by followers'];
const ALLOW_ALL = 'stand-by';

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

/** Both successors report a failed job, so the one on which the poller is broken can win. */
const STUCK_AFTER_SWITCH = 'beside a broken mailer: break poller leader, stand-by leader';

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

async function expectToSettle(story: Story, commands: readonly string[], isException = false): Promise<void> {
  for (const command of commands) await story.perform(command);
  const share = story.canRun('poller') && !isException ? 100 : 0;
  expect(await story.perform('run 10')).toMatch(new RegExp(`^poller ${share}%.*; new leaders: none$`));
}

describe.each(KINDS)('on %s, a poller settles where it works', (kind) => {
  test.each(sweep(storiesOf(FAULTS, SEQUELS)))('%s', (name, commands) =>
    expectToSettle(new Story(kind), commands, EXCEPTIONS[kind].includes(name)),
  );
});

describe('beside standbys, a poller settles where it works and may lead', () => {
  const stories = [
    ...storiesOf(SWITCHES, [...SEQUELS, ...SWITCHES, ALLOW_ALL]),
    ...storiesOf(FAULTS, SWITCHES),
  ];
  test.each(sweep(stories))('%s', (name, commands) =>
    expectToSettle(new Story('replicas', { usesMayLead: true }), commands, name === STUCK_AFTER_SWITCH),
  );

  slowTest('the one exception also occurs without mayLead, if the leader stops', () => {
    const commands = new Map(stories).get(STUCK_AFTER_SWITCH) ?? [];
    return expectToSettle(
      new Story('replicas'),
      commands.map((line) => line.replace('stand-by', 'stop')),
      true,
    );
  });
});
