import { dashboard } from 'raftbeat/dashboard';
import { afterAll, expect, test } from 'vitest';
import { listen } from '../../support/dashboard/proxy.ts';
import { elected } from '../../support/schedules/service.ts';
import { closeBrowser, openPage } from '../../support/servers/chromium.ts';

afterAll(closeBrowser);

test('the dashboard shows that a replica stands by, and why, without an alarm', async () => {
  const service = await elected('replicas', { usesMayLead: true });
  const old = service.leader;
  old.mayLead = false;
  await service.runTo(7);
  const page = await openPage(await listen(dashboard(old.process, { authorize: () => true })));
  await page.locator('#state', { hasText: 'standing by' }).waitFor();
  expect(await page.locator('#health.quiet').textContent()).toContain('mayLead() returned false');
  expect(await page.locator('#verdict').textContent()).toBe(
    'This instance has no whileLeader job or schedule',
  );
});
