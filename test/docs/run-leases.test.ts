import { expect, test } from 'vitest';
import { DOCUMENTS } from './documents.ts';

const BLOCKS = DOCUMENTS.flatMap(({ path, text }) =>
  [...text.matchAll(/^```(?:js|ts|javascript|typescript)\b.*\n([\s\S]*?)^```/gm)].map(([, code = '']) => ({
    path,
    code,
  })),
);

test('no program passes the defaults of retry and runLeaseMs', () => {
  const spelled = BLOCKS.filter(({ code }) => /retry: true|runLeaseMs: 60_000/.test(code));
  expect(spelled.map(({ path }) => path)).toEqual([]);
});
