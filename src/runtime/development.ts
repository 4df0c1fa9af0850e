import { RaftError } from '../core/errors.ts';
import { ownProcess } from './process/own-process.ts';

/** While workers crash repeatedly, even `pm2 restart ecosystem.config.cjs` leaves some with the old variables. */
const PM2_ADVICE =
  ' Under pm2, apply a changed variable with "pm2 delete ecosystem.config.cjs && pm2 start ecosystem.config.cjs", because a restart can keep the old value.';

/** An env file is often deployed too, and every instance would then lead alone. */
const DEVELOPMENT_ADVICE =
  'For local development, set NODE_ENV=development in the command that starts it, never in a file that is deployed';

/**
 * Whether conveniences that are unsafe in a deployment apply. An unset `NODE_ENV` does not count, because
 * systemd, pm2 and Docker do not set it.
 */
export function isDevelopment(): boolean {
  // On Windows, `set NODE_ENV=test && node app.js` leaves a space at the end of the value.
  const name = ownProcess()?.env?.['NODE_ENV']?.trim();
  return name === 'development' || name === 'test';
}

/**
 * Refuses a setup that is safe only in development. Pass every known problem at once, because each failed
 * start costs a deploy. Without a problem, it does nothing.
 *
 * @param problems each says what is wrong, and then the remedy for production, without a final period
 * @throws RaftError `BAD_OPTION` unless `NODE_ENV` is `development` or `test`
 */
export function refuseOutsideDevelopment(...problems: readonly string[]): void {
  if (problems.length === 0 || isDevelopment()) return;
  const numbered = problems.map((problem, at) => `(${at + 1}) ${problem}`).join('. ');
  const text =
    problems.length === 1 ? problems[0] : `${problems.length} settings need attention. ${numbered}`;
  const advice = ownProcess()?.env?.['NODE_APP_INSTANCE'] ? PM2_ADVICE : '';
  throw new RaftError('BAD_OPTION', `${text}.${advice} ${DEVELOPMENT_ADVICE}`);
}
