import { RaftError } from '../../core/errors.ts';
import type { RaftNode } from '../../node/node.ts';
import type { DatumListener } from '../../node/registry/watchers.ts';
import type { CallLimit } from '../../runtime/call-limit.ts';
import { errorField } from '../../runtime/errors.ts';
import type { Scheduling } from '../../runtime/jobs/schedule-host.ts';
import { withEntries } from './recent.ts';
import { type State, withoutDetails } from './state.ts';

/**
 * A handle on the stored state of one schedule, used by the schedule's runner or by a `ScheduleControl`.
 * While no state is stored, the handle reports the value undefined.
 */
export interface StateStore {
  /**
   * Calls `listener` with the value that this process already knows, if any, and then with each change.
   * Values may be skipped or repeated.
   */
  watch(listener: (value: unknown) => void): void;
  read(): Promise<unknown>;
  /**
   * Returns this process's copy of the value, without I/O.
   *
   * @throws the reason why the copy is missing or is not being updated
   */
  peek(): unknown;
  /**
   * Writes `state` if the stored value is still the one that this handle last read or wrote. Writing
   * undefined deletes the state.
   *
   * @throws RaftError `CONFLICT` if nothing was written. After any other error the outcome is unknown
   */
  write(state: State | undefined): Promise<void>;
  close(): void;
}

/**
 * Keeps a schedule's state under its own registry key. The history is left out if the registry is short of
 * space or rejects the value for its size, and the other details if that is not enough.
 */
export function inRegistry(
  node: RaftNode,
  name: string,
  writes: CallLimit,
  { isHalfFull, isOpen }: NonNullable<Scheduling['registry']>,
): StateStore {
  const key = `raftbeat/schedules/${name}`;
  let ifTimestamp = 0;
  let onValue: ((value: unknown) => void) | undefined;
  const onDatum: DatumListener = (datum) => onValue?.(datum?.value);
  const publish = async (state: State): Promise<number> =>
    (await writes.run(() => node.publish(key, state, { ifTimestamp }))).timestamp;
  return {
    watch(listener) {
      onValue = listener;
      node.listen(key, onDatum);
    },
    async read() {
      const datum = await node.readDatum(key).catch((cause: unknown) => {
        // The runner gives up on `NOT_RUNNING`, but this one comes from a leader that is stopping.
        const isLeaderStopping = errorField(cause, 'code') === 'NOT_RUNNING' && isOpen();
        throw isLeaderStopping ? new RaftError('NO_LEADER', 'the leader has stopped', { cause }) : cause;
      });
      ifTimestamp = datum?.timestamp ?? 0;
      return datum?.value;
    },
    peek() {
      // A leader that is handing over reports no leader, but its data is still current.
      const holdsLease = node.isLeader() || node.internalHandover !== undefined;
      if (node.leader === null && !holdsLease) throw new Error('there is no leader');
      const datum = node.getDatum(key);
      if (datum === null && !holdsLease)
        throw new Error('this node has not received it from the leader, which may lack the schedule');
      return datum?.value;
    },
    async write(state) {
      if (state === undefined) {
        await node.remove(key, { ifTimestamp });
        ifTimestamp = 0;
        return;
      }
      const ifTooLarge = (smaller: () => State) => (error: unknown) =>
        errorField(error, 'code') === 'TOO_LARGE' ? publish(smaller()) : Promise.reject(error);
      ifTimestamp = await publish(isHalfFull() ? withEntries(state, []) : state)
        .catch(ifTooLarge(() => withEntries(state, [])))
        .catch(ifTooLarge(() => withoutDetails(state)));
    },
    close: () => void node.unlisten(key, onDatum),
  };
}
