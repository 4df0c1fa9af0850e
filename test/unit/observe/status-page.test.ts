import { afterEach, expect, test, vi } from 'vitest';
import { htmlResponse } from '../../../src/observe/dashboard/responses.ts';
import * as source from '../../../src/observe/status-page.ts';

afterEach(() => vi.restoreAllMocks());

function policyFor(html: string): unknown {
  vi.spyOn(source, 'statusPage').mockReturnValue(html);
  const { body, headers } = htmlResponse(200);
  expect(body).toBe(html);
  return headers['content-security-policy'];
}

test('the CSP hashes of the status page do not depend on line endings', () => {
  const lines = source.statusPage().split(/\r?\n/);
  const policy = policyFor(lines.join('\n'));
  expect(policy).toContain('sha256-');
  expect(policyFor(lines.join('\r\n'))).toBe(policy);
});
