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

/** `jobs.schedule` is left out, because it always leases its runs. */
const SCHEDULING = BLOCKS.filter(({ code }) => /(?<!\.)\bschedule\(|schedules: \{/.test(code));

test.for(SCHEDULING)(
  'a snippet in $path leases its runs, or says what a deploy does to them',
  ({ code, section }) => {
    if (/\brecord\b/.test(code)) expect(code).toContain('runLeaseMs');
    else expect(section).toMatch(/a deploy (interrupts|does)/);
  },
);
