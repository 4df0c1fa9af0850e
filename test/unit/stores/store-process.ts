import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { compiled } from '../../support/compiled.ts';
import type { Answer, Command } from './store-process-main.ts';

/** A child process that opens stores on command; see `store-process-main.ts`. */
export class StoreProcess {
  readonly child: ChildProcess;

  private constructor(child: ChildProcess) {
    this.child = child;
  }

  static async start(): Promise<StoreProcess> {
    const child = fork(await compiled(new URL('store-process-main.ts', import.meta.url)));
    await once(child, 'message');
    return new StoreProcess(child);
  }

  get pid(): number {
    return this.child.pid as number;
  }

  async send(command: Command): Promise<Answer> {
    const answered = once(this.child, 'message');
    this.child.send(command);
    const [answer] = await answered;
    return answer as Answer;
  }

  async kill(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    const ended = once(this.child, 'exit');
    this.child.kill('SIGKILL');
    await ended;
  }
}

/** Runs `body` with `count` child processes, and kills them afterwards. */
export async function withStoreProcesses<T>(
  count: number,
  body: (processes: readonly StoreProcess[]) => Promise<T>,
): Promise<T> {
  const processes = await Promise.all(Array.from({ length: count }, () => StoreProcess.start()));
  try {
    return await body(processes);
  } finally {
    await Promise.all(processes.map((storeProcess) => storeProcess.kill()));
  }
}
