import type { ServerResponse } from 'node:http';
import type { RaftWarning } from '../../runtime/health/warnings.ts';

/** Nacos's routes for registering, updating and listing instances, under any context path. */
const INSTANCE_ROUTE = /\/v1\/ns\/instance(\/|$)/;

const WARNING: RaftWarning = {
  code: 'NACOS_CLIENTS',
  message:
    "a Nacos client's instance request failed with status 404, because raftbeat is not a naming server. " +
    'Nacos 1.3 forwards such requests to every member that is not DOWN. Set nacos.core.member.fail-access-cnt=0 ' +
    'on every Nacos server, and point clients only at Nacos servers; see "Client requests" in nacos.md',
};

/**
 * Returns an observer that warns about the first instance request that ends in 404. It waits for the response,
 * because on a shared server the application may serve that route.
 */
export function watchClientRequests(
  warn: (warning: RaftWarning) => void,
): (pathname: string, res: ServerResponse) => void {
  let hasWarned = false;
  return (pathname, res) => {
    if (!INSTANCE_ROUTE.test(pathname)) return;
    res.once('finish', () => {
      if (hasWarned || res.statusCode !== 404) return;
      hasWarned = true;
      warn(WARNING);
    });
  };
}
