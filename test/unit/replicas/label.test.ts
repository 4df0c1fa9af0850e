import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test } from 'vitest';
import { World } from '../../support/virtual/time.js';

test("a follower's resign() rejects with an error that names its label", async () => {
  const replica = new Replica({ record: new MemoryRecord(), label: 'web $& 1', clock: new World().host() });
  await replica.start();
  await expect(replica.resign()).rejects.toMatchObject({
    code: 'NOT_LEADER',
    ip: 'web $& 1',
    message: 'web $& 1 is not the leader',
  });
});
