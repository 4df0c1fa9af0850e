import { once } from 'node:events';
import { Injectable } from '@nestjs/common';
import { CronExpression } from '@nestjs/schedule';
import { LeaderCron as Cron, type LeaderContext, type ScheduleContext, WhileLeader } from 'raftbeat/nestjs';

/** In Berlin, these hours do not include the current hour of UTC. */
const LOCAL_HOURS = [0, 1, 2].map((ahead) => (new Date().getHours() + ahead) % 24);

@Injectable()
export class Reports {
  @Cron(`* * ${LOCAL_HOURS} * * *`)
  send({ scheduledAt }: ScheduleContext): void {
    console.log(`report for ${scheduledAt.toISOString()}`);
    throw new Error('no mail server');
  }

  // @ts-expect-error: the method would read its context as `force`.
  @Cron(CronExpression.EVERY_DAY_AT_3AM, { disabled: true })
  sync(force = false): boolean {
    return force;
  }

  @WhileLeader()
  async poll({ signal }: LeaderContext): Promise<void> {
    console.log('polling');
    await once(signal, 'abort');
  }
}
