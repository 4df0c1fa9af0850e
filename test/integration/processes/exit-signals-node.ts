/**
 * Runs two nodes that stop on SIGUSR2, and prints what happens. The first argument names an action in
 * `others`, such as adding another signal handler. The second argument says whether that action runs before
 * or after the nodes start.
 */
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { onExit } from 'signal-exit';
import { RaftNode } from '../../../src/index.ts';

const [, , other = '', when = 'after'] = process.argv;
const nodes = ['a', 'b'].map((ip) => new RaftNode({ ip, stopOnSignals: ['SIGUSR2'] }));

const cleanedUp = (): void => console.log('cleaned up');
const cleanUp = (): Promise<void> => delay(100).then(cleanedUp);
const cleanUpAndExit = (): Promise<void> => cleanUp().then(() => process.exit(0));
const sendAgain = (): boolean => process.kill(process.pid, 'SIGUSR2');

const others: Readonly<Record<string, () => unknown>> = {
  'runs once': () => process.once('SIGUSR2', cleanUpAndExit),
  'is put first': () => process.prependOnceListener('SIGUSR2', cleanUpAndExit),
  'waits for the event': () => void once(process, 'SIGUSR2').then(cleanUpAndExit),
  'sends it again': () => process.once('SIGUSR2', () => cleanUp().then(sendAgain)),
  'sends it again at once': () => process.once('SIGUSR2', () => [cleanedUp(), sendAgain()]),
  'signal-exit': () => onExit(cleanedUp),
  'signal-exit that waits for another version': () => {
    Object.assign(process, { __signal_exit_emitter__: { count: 1 } });
    process.on('SIGUSR2', () => {});
  },
  'process 1': () => Object.defineProperty(process, 'pid', { value: 1 }),
  listener: () => process.on('SIGUSR2', () => console.log('another listener ran')),
  stop: () => Promise.all(nodes.map((node) => node.stop())),
};

if (when === 'before') others[other]?.();
for (const node of nodes) {
  await node.start();
  await node.waitForLeader();
  void node.whileLeader(() => {}).then(() => console.log(`${node.ip} stopped`));
}
if (when === 'after') await others[other]?.();
console.log('ready');
setInterval(() => {}, 1_000);
