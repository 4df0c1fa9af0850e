/** An injected failure, which applies to every call until the test clears it. */
export interface Fault {
  readonly how: 'reject' | 'throw';
  readonly cause: unknown;
}

export function failing(fault: Fault): Promise<never> {
  if (fault.how === 'throw') throw fault.cause;
  return Promise.reject(fault.cause);
}
