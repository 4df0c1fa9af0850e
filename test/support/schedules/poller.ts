import type { Instance, Service } from './service.ts';

/**
 * Starts a `whileLeader` job on every instance. It polls every `intervalMs`, and throws if `isBroken` returns
 * true.
 */
export function addPoller(
  service: Service,
  isBroken: (instance: Instance) => boolean,
  { intervalMs = 1_000, retry = true } = {},
): void {
  for (const instance of service.instances) {
    const poll = async ({ signal }: { signal: AbortSignal }): Promise<void> => {
      while (!signal.aborted) {
        if (isBroken(instance)) throw new Error('the polled API answered 503');
        await instance.work(intervalMs, AbortSignal.any([signal]));
      }
    };
    instance.raft.whileLeader(poll, { retry }).catch(() => {});
  }
}
