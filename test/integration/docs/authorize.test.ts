import { expect, test } from 'vitest';
import { recipesOf } from '../../docs/documents.ts';
import { Workspace } from '../../docs/workspace.ts';

test("the dashboard's session check lets users view, and only administrators control", async () => {
  await using workspace = await Workspace.create();
  const run = workspace.run([workspace.add(recipesOf('src/docs/dashboard.md')('findUser'))]);
  await run.says(/serving/);
  async function isAllowed(cookie: string, method: string, query: string) {
    const url = workspace.withFreePorts(`http://127.0.0.1:3000/?${query}`);
    const { status } = await fetch(url, { method, headers: { cookie, 'x-raftbeat': '1' } });
    return status !== 403;
  }
  const rightsOf = async (cookie: string) => ({
    view: await isAllowed(cookie, 'GET', 'json'),
    control: await isAllowed(cookie, 'POST', 'action=pause&schedule=report'),
  });

  for (const cookie of ['', 'session=expired', 'old-session=id-2'])
    expect(await rightsOf(cookie), cookie).toEqual({ view: false, control: false });
  expect(await rightsOf('theme=dark; session=id-1')).toEqual({ view: true, control: false });
  expect(await rightsOf('session=id-2; theme=dark')).toEqual({ view: true, control: true });
});
