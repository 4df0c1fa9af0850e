import { randomUUID } from 'node:crypto';
import { readFile, readlink } from 'node:fs/promises';
import { isOwnerListening } from './lock-socket.ts';

/** How often the owner of a lock updates the file's modification time. */
export const TOUCH_INTERVAL_MS = 1_000;

/** The contents of a lock file. Fields that come from `/proc` are null on platforms other than Linux. */
export interface LockOwner {
  readonly pid: number;
  /** The process's start time, in clock ticks since boot. It is used to detect that a pid has been reused. */
  readonly start: string | null;
  readonly boot: string | null;
  readonly namespace: string | null;
  readonly token: string;
  /** How often the owner updates the lock file's modification time, in ms. Null if it never does. */
  readonly beatMs: number | null;
}

/** Returns a `LockOwner` that describes this process and has a new token. */
export async function newOwner(): Promise<LockOwner> {
  const [stat, boot, namespace] = await Promise.all([
    processStat(process.pid),
    readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => null),
    readlink('/proc/self/ns/pid').catch(() => null),
  ]);
  return {
    pid: process.pid,
    start: stat?.start ?? null,
    boot: boot?.trim() ?? null,
    namespace,
    token: randomUUID(),
    beatMs: TOUCH_INTERVAL_MS,
  };
}

/** Parses a lock file. Returns null if it is malformed. */
export function parseOwner(text: string): LockOwner | null {
  try {
    const { pid, start, boot, namespace, token, beatMs } = JSON.parse(text) as Record<
      keyof LockOwner,
      unknown
    >;
    // kill(2) treats zero and negative pids as process groups.
    if (!Number.isInteger(pid) || (pid as number) <= 0 || (pid as number) > 0x7fffffff) return null;
    if (typeof token !== 'string' || ![start, boot, namespace].every(isStringOrNull)) return null;
    const isTouched = typeof beatMs === 'number' && beatMs > 0 && beatMs <= TOUCH_INTERVAL_MS;
    return { pid, start, boot, namespace, token, beatMs: isTouched ? beatMs : null } as LockOwner;
  } catch {
    return null;
  }
}

/** Whether the owner's process is running; null if that cannot be determined from this process. */
export async function isRunning(owner: LockOwner, self: LockOwner): Promise<boolean | null> {
  if (owner.namespace !== self.namespace || owner.boot !== self.boot) return null;
  if (!pidExists(owner.pid)) return false;
  const stat = await processStat(owner.pid);
  if (stat?.state === 'Z' || stat?.state === 'X') return false;
  if (stat !== null && owner.start !== null) return owner.start === stat.start;
  if (await isOwnerListening(owner.token)) return true;
  // The pid may have been reused, for example after a reboot on macOS or Windows. Rely on the pid alone only
  // if the owner never touches the lock file, because there is then no other evidence.
  return owner.beatMs === null ? true : null;
}

function pidExists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    return (error as NodeJS.ErrnoException).code !== 'ESRCH';
  }
}

/** Returns fields 3 and 22 of `/proc/<pid>/stat`, or null if the file is missing or hidden. */
async function processStat(pid: number): Promise<{ readonly state: string; readonly start: string } | null> {
  const text = await readFile(`/proc/${pid}/stat`, 'latin1').catch(() => null);
  if (text === null) return null;
  // Field 2, the parenthesized command name, may itself contain spaces and parentheses.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const [state, start] = [fields[0], fields[19]];
  return state === undefined || start === undefined ? null : { state, start };
}

function isStringOrNull(value: unknown): boolean {
  return value === null || typeof value === 'string';
}
