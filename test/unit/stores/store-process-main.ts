import { FileStore } from '../../../src/stores/file/file.ts';
import { endWithParent } from '../../support/parent.ts';
import { PATIENCE_MS } from '../../support/patience.ts';

/**
 * A command from the parent. This process opens, saves and closes file stores on command, and sends one reply
 * per command.
 */
export type Command =
  | { readonly type: 'open'; readonly path: string; readonly ip: string }
  | { readonly type: 'saveForever'; readonly voteFor: string }
  | { readonly type: 'pause' }
  | { readonly type: 'close' };

export type Answer =
  { readonly ok: true; readonly state: unknown } | { readonly ok: false; readonly error: string };

let store: FileStore | null = null;
let found = 0;

async function execute(command: Command): Promise<unknown> {
  if (command.type === 'open') {
    const opening = new FileStore(command.path);
    const state = await opening.open(command.ip);
    store = opening;
    found = state?.term ?? 0;
    return state;
  }
  if (command.type === 'saveForever') {
    void saveForever(command.voteFor);
    return null;
  }
  if (command.type === 'pause') return null;
  await store?.close();
  store = null;
  return null;
}

async function saveForever(voteFor: string): Promise<void> {
  for (let term = found + 1; ; term += 1) {
    await store?.save({ term, voteFor, promisedMs: term / 8 });
    process.send?.(term);
  }
}

process.on('message', async (command: Command) => {
  const answer: Answer = await execute(command).then(
    (state) => ({ ok: true, state }),
    (error: unknown) => ({
      ok: false,
      error: `${(error as { code?: string }).code}: ${(error as Error).message}`,
    }),
  );
  process.send?.(answer, () => {
    // Block the event loop, as a breakpoint does. Windows has no SIGSTOP.
    if (command.type === 'pause') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, PATIENCE_MS);
  });
});
endWithParent();
process.send?.('ready');
