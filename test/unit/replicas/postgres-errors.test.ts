import { expect, test } from 'vitest';
import { isTransient } from '../../../src/replicas/postgres/errors.js';

test.each([
  ...['08006', '25P02', '40P01', '53300', '55P03', '57P01', 'ECONNRESET', 'EAI_AGAIN'].map((code) => ({
    code,
  })),
  new Error('timeout exceeded when trying to connect'),
  new Error('Connection terminated unexpectedly'),
  new Error('Breaker is open'),
  new Error('circuit open'),
  new Error('pool is full'),
  new Error('Failed query', { cause: { code: '57P01' } }),
])('%o is a transient error', (error) => {
  expect(isTransient(error)).toBe(true);
});

test.each([
  ...['42601', '3F000', 403, '403001', 'APP_40001', 'NO_RECONNECT'].map((code) => ({ code })),
  new TypeError("Cannot read properties of undefined (reading 'tenant')"),
  null,
])('%o is not a transient error', (error) => {
  expect(isTransient(error)).toBe(false);
});
