import { afterEach, expect, test, vi } from 'vitest';
import { refuseOutsideDevelopment } from '../../../src/runtime/development.ts';

afterEach(() => vi.unstubAllEnvs());

test.for(['development', 'test', 'test '])('NODE_ENV=%j allows an unsafe setup', (name) => {
  vi.stubEnv('NODE_ENV', name);
  expect(() => refuseOutsideDevelopment('unsafe')).not.toThrow();
});

test.for([undefined, '', 'production', 'staging', 'dev', 'latest'])(
  'NODE_ENV=%j refuses an unsafe setup, and names the production remedy first',
  (name) => {
    vi.stubEnv('NODE_ENV', name);
    expect(() => refuseOutsideDevelopment('there is no secret. Set one')).toThrow(
      expect.objectContaining({
        code: 'BAD_OPTION',
        message:
          'there is no secret. Set one. For local development, set NODE_ENV=development in the command that starts it, never in a file that is deployed',
      }),
    );
  },
);

test('under pm2, a refusal says how to apply a changed variable', () => {
  vi.stubEnv('NODE_ENV', undefined).stubEnv('NODE_APP_INSTANCE', '0');
  expect(() => refuseOutsideDevelopment('there is no secret. Set one')).toThrow(
    /^there is no secret\. Set one\. Under pm2, .*"pm2 delete .* && pm2 start .*NODE_ENV=development in the command[^.]*$/,
  );
});

test('several problems are numbered in one error, and none is no error', () => {
  vi.stubEnv('NODE_ENV', undefined);
  expect(() => refuseOutsideDevelopment('no secret', 'no store')).toThrow(
    /^2 settings need attention\. \(1\) no secret\. \(2\) no store\. For local/,
  );
  expect(() => refuseOutsideDevelopment()).not.toThrow();
});
