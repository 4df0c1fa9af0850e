import { RaftError } from '../core/errors.js';
import { ownProcess } from './process/own-process.js';

/** While workers crash repeatedly, even `pm2 restart ecosystem.config.cjs` leaves some with the old variables. */
const PM2_ADVICE =
  ' Under pm2, apply a changed variable with "pm2 delete ecosystem.config.cjs && pm2 start ecosystem.config.cjs", because a restart can keep the old value.';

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
 * Refuses a setup that is safe only in development.
 *
 * @param problem what is wrong, and then the remedy for production, without a final period
 * @throws RaftError `BAD_OPTION` unless `NODE_ENV` is `development` or `test`
 */
export function refuseOutsideDevelopment(problem: string): void {
  if (isDevelopment()) return;
  const advice = ownProcess()?.env?.['NODE_APP_INSTANCE'] ? PM2_ADVICE : '';
  throw new RaftError('BAD_OPTION', `${problem}.${advice} For local development, set NODE_ENV=development`);
}
