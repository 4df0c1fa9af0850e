import { expect, it } from 'vitest';
import { withPlainErrors } from '../../../src/replicas/mysql/auth-plugins.ts';
import { errorOf, isFailedHandshake } from '../../../src/replicas/mysql/errors.ts';

it.each([
  ['HANDSHAKE_NO_SSL_SUPPORT', true],
  ['AUTH_SWITCH_PLUGIN_ERROR', true],
  ['MYSQL_CLEAR_PASSWORD_NOT_ENABLED', true],
  ['PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED', true],
  ['ER_ACCESS_DENIED_ERROR', false],
  ['ECONNREFUSED', false],
])('after %s, logins back off and the message says so: %s', (code, backsOff) => {
  const cause = Object.assign(new Error('no'), { code });
  expect([isFailedHandshake(cause), /5 minutes/.test(String(errorOf(cause)))]).toEqual([backsOff, backsOff]);
});

it('names a wrong password as a reason why the login needs a public key', () => {
  const cause = Object.assign(new Error('needs a key'), { code: 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED' });
  expect(errorOf(cause)).toMatchObject({
    code: 'STORE_FAILED',
    message: expect.stringMatching(/wrong password.*ssl/),
  });
});

it("passes on an authentication plugin's reply, and turns its DOMException into a plain error", async () => {
  const [token, cause] = [Buffer.from('token'), new DOMException('timed out', 'TimeoutError')];
  const plugins = withPlainErrors({
    working: () => async (): Promise<Buffer> => token,
    failing: () => (): Promise<Buffer> => Promise.reject(cause),
  });
  const logIn = async (name: string) => plugins[name]?.({} as never)(Buffer.alloc(0));
  expect(await logIn('working')).toBe(token);
  const error = await logIn('failing').catch((thrown) => thrown);
  // The driver assigns a code, which is read-only on a DOMException.
  error.code = 'AUTH_SWITCH_PLUGIN_ERROR';
  expect(error).toMatchObject({ message: expect.stringContaining('timed out'), cause });
});
