import { inPostgres } from 'raftbeat/replicas';
import { expect, test } from 'vitest';

test("queries that time out behind a lock do not fill the application's pool", async () => {
  const blocked: (() => void)[] = [];
  const query = () => new Promise<{ rows: [] }>((resolve) => blocked.push(() => resolve({ rows: [] })));
  const pool = { query, options: {}, Client: class {}, listenerCount: () => 1 };
  const record = inPostgres(pool, 'schedules');
  for (let attempt = 0; attempt < 10; attempt++) {
    const timeout = new AbortController();
    const read = record.read(timeout);
    timeout.abort();
    await expect(read).rejects.toThrow();
  }
  expect(blocked).toHaveLength(2);

  for (const release of blocked.splice(0)) release();
  await new Promise(setImmediate);
  const read = record.read(new AbortController());
  blocked[0]?.();
  expect(await read).toBeNull();
});
