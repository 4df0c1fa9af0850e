// Simulations for explore.test.ts. Each one but the first is red on seed 2, in its own way.
import { serve } from './serve.ts';

const onSeed2 = (fail: () => unknown) => async (seed: number) => seed === 2 && fail();

serve({
  passes: async () => {},
  throws: onSeed2(() => Promise.reject(new Error('a violation\nwith a timeline'))),
  rejects: onSeed2(() => void Promise.reject(new Error('an unhandled rejection'))),
  waits: onSeed2(() => new Promise(() => {})),
  spins: onSeed2(() => {
    for (;;);
  }),
});
