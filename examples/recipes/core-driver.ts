/**
 * Runs a bare `RaftCore` on any `Transport` and store, in a cluster without a registry. The other members can be
 * `RaftNode`s. Copy this file, and call it like this:
 *
 *     const peers = new RaftPeerSet({ local: 'a', members: ['a', 'b', 'c'] });
 *     peers.on('error', console.error).on('makeLeader', ({ leader }) => console.log(leader.ip));
 *     const { isLeader, stop } = await driveCore(peers, transport, store, 5_000);
 *
 * Listeners run before the state is saved, so guard leader-only work with `isLeader()`. After `STORE_FAILED` or
 * `INTERNAL`, the driver has halted: call `stop()`. It lacks three things that `RaftNode` has:
 *
 * - Reply validation. It validates requests, but trusts each reply to be well formed and to match its request.
 * - Suspend detection. A leader whose machine was suspended can overrun its lease; see `wallClockGained`.
 * - Handover. When a leader stops, the other nodes wait for an election timeout; see `resign`.
 */
import type {
  BeatReply,
  ErrorReply,
  PeerReply,
  RaftPeerSet,
  RaftRequest,
  RaftStore,
  Submit,
  Transport,
  VoteReply,
} from 'raftbeat';
import { RaftController, RaftCore, RaftError } from 'raftbeat';

export async function driveCore(
  peers: RaftPeerSet,
  transport: Transport,
  store: RaftStore,
  leaderTimeoutMs: number,
): Promise<{ isLeader: () => boolean; stop: () => Promise<void> }> {
  const local = peers.local().ip;
  const requests = new Set<AbortController>();
  let core: RaftCore;
  let queue: Promise<unknown> = Promise.resolve();
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isHalted = false;

  /** Runs one input at a time. Its reply or rejection waits until the state is saved. */
  const submit: Submit = (input) => {
    const result = queue.then(async () => {
      checkRunning();
      try {
        return input(core, performance.now());
      } catch (error) {
        if (error instanceof RaftError && error.code === 'INTERNAL') halt(error);
        throw error;
      } finally {
        await flush();
      }
    });
    queue = result.catch(() => {});
    return result;
  };
  const tick = () => void submit((_, now) => core.tick(now)).catch(halt);

  async function flush(): Promise<void> {
    const outputs = [...core.takeOutputs()];
    for (const output of outputs) {
      checkRunning();
      if (output.type === 'save') {
        try {
          await store.save(output.state);
        } catch (cause) {
          halt(new RaftError('STORE_FAILED', `cannot save the state of ${local}`, { cause }));
        }
        checkRunning();
        core.saved(output.state, performance.now());
        outputs.push(...core.takeOutputs()); // saved() is an input too
      } else if (output.type === 'send') {
        for (const to of output.to) send(to, output.request).catch(halt);
      } else if (output.type === 'fetchPeer') {
        const { from, id } = output;
        send(from, { type: 'peer', ...(id !== undefined && { id, sender: local }) }).catch(halt);
      }
    }
    checkRunning(); // a listener may have called stop()
    clearTimeout(timer);
    const dueMs = Math.min(core.nextDeadline() - performance.now(), leaderTimeoutMs); // it can be Infinity
    timer = setTimeout(tick, Math.max(dueMs, 1));
  }

  async function send(to: string, request: RaftRequest): Promise<void> {
    const pending = new AbortController();
    const timeout = setTimeout(() => pending.abort(), leaderTimeoutMs);
    requests.add(pending);
    try {
      const reply = await transport.request(to, request, { signal: pending.signal });
      const { code, message = '', term } = reply as Partial<ErrorReply>;
      if (code !== undefined) throw new RaftError(code, message, { term }); // a higher term deposes a leader
      await submit((_, now) => {
        if (request.type === 'vote') core.receivedVoteReply(to, reply as VoteReply, now);
        else if (request.type === 'beat') core.receivedBeatReply(to, reply as BeatReply, now);
        else core.receivedPeer(to, reply as PeerReply, now);
      });
    } catch (cause) {
      const error = cause instanceof RaftError ? cause : new RaftError('UNREACHABLE', 'no reply', { cause });
      await submit((_, now) => core.requestFailed(to, request, error, now));
    } finally {
      clearTimeout(timeout);
      requests.delete(pending);
    }
  }

  function checkRunning(): void {
    if (isHalted) throw new RaftError('NOT_RUNNING', `${local} has stopped`);
  }

  function halt(error?: RaftError): void {
    if (isHalted) return;
    isHalted = true;
    clearTimeout(timer);
    for (const pending of requests) pending.abort();
    peers.loseLeader();
    if (error !== undefined) peers.report(error);
  }

  async function stop(): Promise<void> {
    halt();
    await transport.stop().finally(() => store.close());
  }

  const stored = await store.open(local, halt); // pass null on, so that the core recovers before it votes
  try {
    core = new RaftCore({ peers, stored, random: Math.random, timing: { leaderTimeoutMs } });
    const controller = new RaftController(submit);
    const failed = (error: RaftError) => peers.report(error);
    await transport.start(local, (request) => controller.receive(request), failed, console.warn);
  } catch (error) {
    await stop().catch(() => {});
    throw error;
  }
  tick();
  return { isLeader: () => !isHalted && core.isLeader(performance.now()), stop };
}
