import { expect, it } from 'vitest';
import { errorOf } from '../../../src/replicas/mysql/errors.js';

it('names a wrong password as a reason why the login needs a public key', () => {
  const cause = Object.assign(new Error('needs a key'), { code: 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED' });
  expect(errorOf(cause)).toMatchObject({
    code: 'STORE_FAILED',
    message: expect.stringMatching(/wrong password.*ssl/),
  });
});
