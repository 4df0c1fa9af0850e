import { expect, test } from 'vitest';
import { DOCUMENTS } from './documents.js';

const BLOCKS = DOCUMENTS.flatMap(({ path, text }) =>
  text
    .split(/^##+ /m)
    .flatMap((section) =>
      [...section.matchAll(/^```(?:js|ts|javascript|typescript)\b.*\n([\s\S]*?)^```/gm)].map(
        ([, code = '']) => ({ path, section, code }),
      ),
    ),
);

/** `jobs.schedule` is left out, because it always has a record, which leases its runs. */
const IN_REGISTRY = BLOCKS.filter(({ code }) => /(?<!\.)\bschedule\(/.test(code) && !/\brecord\b/.test(code));

test.for(IN_REGISTRY)(
  'a schedule without a record in $path says what a deploy does to its runs',
  ({ section }) => {
    expect(section).toMatch(/a deploy (interrupts|does)/);
  },
);

test('no program passes the defaults of retry and runLeaseMs', () => {
  const spelled = BLOCKS.filter(({ code }) => /retry: true|runLeaseMs: 60_000/.test(code));
  expect(spelled.map(({ path }) => path)).toEqual([]);
});
