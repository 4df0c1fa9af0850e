import { RaftNode } from 'raftbeat';
import type { SharedRecord } from 'raftbeat/replicas';
import { schedule } from 'raftbeat/schedule';
import { MemoryRecord } from 'raftbeat/testing';
import { expect, test, vi } from 'vitest';
import { World } from '../../support/virtual/time.ts';

function checkSize(text: string): void {
  if (text.length > 900) throw new Error('value too long for type character varying(900)');
}

function checkEncoding(text: string): void {
  if (/\P{ASCII}/u.test(text)) throw new Error('character has no equivalent in encoding "LATIN1"');
}

test.each([
  ['encoding and then size', [checkEncoding, checkSize]],
  ['size and then encoding', [checkSize, checkEncoding]],
])('a schedule keeps running in a record that rejects %s', async (_, checks) => {
  const world = new World();
  const stored = new MemoryRecord();
  const record: SharedRecord = {
    read: (options) => stored.read(options),
    async swap(expected, text, options) {
      for (const check of checks) check(text);
      return stored.swap(expected, text, options);
    },
  };
  const raft = new RaftNode({ ip: 'a', clock: world.host() }).on('error', () => {});
  await world.settle(raft.start(), 1_000);
  const job = vi.fn(() => Promise.reject(new Error('失败 '.repeat(60))));
  void schedule(raft, { name: 'report', cron: '*/10 * * * * *', maxAttempts: 1, record }, job);
  await world.advance(105_000);
  expect(job).toHaveBeenCalledTimes(10);
});
