import { hostname } from 'node:os';
import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { World } from '../../support/virtual/time.ts';

test("resign() on a follower rejects with an error that includes the follower's label", async () => {
  const replica = new Replica({ record: new MemoryRecord(), label: 'web $& 1', clock: new World().host() });
  await replica.start();
  await expect(replica.resign()).rejects.toMatchObject({
    code: 'NOT_LEADER',
    ip: 'web $& 1',
    message: 'web $& 1 is not the leader',
  });
});

test("a follower's resign() rejects with an error that includes the term", async () => {
  const replica = new Replica({ record: new MemoryRecord(), clock: new World().host() });
  await replica.start();
  await expect(replica.resign()).rejects.toMatchObject({ term: 0 });
});

test("a stopped replica's resign() rejects with a message that omits the replica's label", async () => {
  const replica = new Replica({ record: new MemoryRecord(), label: 'web' });
  await expect(replica.resign()).rejects.toMatchObject({
    code: 'NOT_RUNNING',
    message: expect.not.stringContaining('web'),
  });
});

test('the default label of a replica is the host name and the process id', () => {
  expect(new Replica({ record: new MemoryRecord() }).label).toBe(`${hostname()}/${process.pid}`);
});

test('a label can have 1,000 characters', () => {
  const label = 'a'.repeat(1_000);
  expect(new Replica({ record: new MemoryRecord(), label }).label).toBe(label);
});
