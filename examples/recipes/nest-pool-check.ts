/**
 * A provider that hands over leadership if this instance's own connection pool fails.
 *
 * Set `timeoutMs` too, as in `schedules: { record, timeoutMs: 600_000 }`, or a run that hangs on the broken pool
 * blocks its schedule. Its own instance still waits for that run after the timeout, unless you set
 * `maxAbandoned`. Each `resign()` interrupts your other jobs, except leased runs.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Inject, Injectable } from '@nestjs/common';
import type { Elector } from 'raftbeat';
import { ELECTOR, type LeaderContext, WhileLeader } from 'raftbeat/nestjs';

/** Replace this declaration with an import of your own provider. */
declare class Db {
  readonly pool: { query(sql: string): Promise<unknown> };
}

@Injectable()
export class PoolCheck {
  @Inject(Db) private readonly db!: Db;
  @Inject(ELECTOR) private readonly raft!: Elector;
  private failures = 0;

  @WhileLeader()
  async check({ signal }: LeaderContext): Promise<void> {
    try {
      while (!signal.aborted) {
        const tick = sleep(10_000, null, { signal });
        const deadline = tick.then(() => Promise.reject(new Error('the pool did not answer in 10 s')));
        await Promise.race([deadline, this.db.pool.query('SELECT 1')]);
        this.failures = 0;
        await tick;
      }
    } catch (error) {
      if (signal.aborted || ++this.failures % 5 !== 0) throw error;
      await this.raft.resign(); // the check has kept failing for minutes
    }
  }
}
