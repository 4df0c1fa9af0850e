// Detects two `startJobs` calls of one process in the same election. A development server that evaluates the
// program again causes this, and the old version of each job would keep running without any sign.
import { memoryKindOf } from '../replicas/memory/shared.ts';
import type { ReplicaOptions } from '../replicas/options.ts';
import type { Replica } from '../replicas/replica.ts';

const LEADERS = Symbol.for('raftbeat: unlabeled leaders');

const MESSAGE =
  'another startJobs call in this process leads the same election, so its jobs run instead of the jobs of this call. If a development server has reloaded your code, see "Vite" in development.md. If both calls are intended, as in a test, give each its own label';

/** The unlabeled replicas that lead in this process. The set is global, because a reload may load this module again. */
function leaders(): Set<Pick<Replica, 'term'>> {
  const shared = globalThis as { [LEADERS]?: Set<Pick<Replica, 'term'>> };
  shared[LEADERS] ??= new Set();
  return shared[LEADERS];
}

/** Makes `replica` warn, once, if it follows the replica of another `startJobs` call in this process. */
export function warnOfSecondStart(
  replica: Replica,
  { record, label, priority }: Pick<ReplicaOptions, 'record' | 'label' | 'priority'>,
): void {
  if (label !== undefined || priority === 0 || memoryKindOf(record) === 'MemoryRecord') return;
  let hasWarned = false;
  replica.on('stateChange', ({ to }) => {
    if (to === 'LEADER') leaders().add(replica);
    else leaders().delete(replica);
  });
  replica.on('makeLeader', ({ leader, term }) => {
    if (hasWarned || leader.ip !== replica.label || leaders().has(replica)) return;
    // The label proves nothing by itself: a restarted container has the host name and process id of the last one.
    if (![...leaders()].some((other) => other.term === term)) return;
    hasWarned = true;
    replica.emit('warning', { code: 'JOB_NOT_RUNNING', message: MESSAGE });
  });
}
