import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { afterEach, expect, test, vi } from 'vitest';
import * as source from '../../../src/observe/status-page.js';
import { StatusPage } from '../../../src/transports/http/page.js';
import { LEADER } from '../../support/virtual/watched.js';

afterEach(() => vi.restoreAllMocks());

function policyFor(html: string): unknown {
  vi.spyOn(source, 'statusPage').mockReturnValue(html);
  const request = new IncomingMessage(new Socket());
  const response = new ServerResponse(request);
  expect(new StatusPage(async () => LEADER, null).answer(request, response, 'ui')?.body).toBe(html);
  return response.getHeader('content-security-policy');
}

test('the CSP hashes of the status page do not depend on line endings', () => {
  const lines = source.statusPage().split(/\r?\n/);
  const policy = policyFor(lines.join('\n'));
  expect(policy).toContain('sha256-');
  expect(policyFor(lines.join('\r\n'))).toBe(policy);
});
