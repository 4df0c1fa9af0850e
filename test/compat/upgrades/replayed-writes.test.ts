// Only the message shows that a leader rejected a request as a replay.
import { afterAll, describe, expect, test } from 'vitest';
import { Previous } from '../../support/previous-release.ts';
import { rejection } from '../../support/transports/http.ts';
import { replayingPair, restartLater } from '../../support/transports/replaying-proxy.ts';

describe('while the previous release leads', async () => {
  const previous = new Previous();
  afterAll(() => previous[Symbol.dispose]());
  const { RaftNode } = await previous.import<typeof import('raftbeat')>('.');
  const { HttpTransport } = await previous.import<typeof import('raftbeat/http')>('./http');

  test.each([
    ['a used signature', undefined, /already used/],
    ['a signature from before its restart', restartLater, /signed before/],
  ])('a write whose copy is rejected for %s has an unknown outcome', async (_, between, message) => {
    const { clock, follower } = await replayingPair(between, { RaftNode, HttpTransport });
    expect(await rejection(clock.during(follower.publish('key', 'value')))).toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      cause: { code: 'UNAUTHORIZED', message: expect.stringMatching(message) },
    });
  });
});
