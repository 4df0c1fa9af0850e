import type { RaftWarning } from './health/warnings.ts';
import type { ResolvedRuntimeOptions } from './options/options.ts';

/** Short enough that the warning precedes the SIGKILL of a container runtime. */
export const WARN_AFTER_MS = 3_000;

const STOP_DELAYED: RaftWarning = {
  code: 'STOP_DELAYED',
  message: `the transport's stop() has not returned after ${WARN_AFTER_MS} ms, and the shutdown is waiting for it. A transport must close its open connections when it stops`,
};

/** Stops the transport, and warns if that hangs. */
export async function stopTransport(
  { transport, clock }: Pick<ResolvedRuntimeOptions, 'transport' | 'clock'>,
  warn: (warning: RaftWarning) => void,
): Promise<void> {
  const cancelWarning = clock.setTimer(() => warn(STOP_DELAYED), WARN_AFTER_MS);
  try {
    await transport.stop();
  } finally {
    cancelWarning();
  }
}
