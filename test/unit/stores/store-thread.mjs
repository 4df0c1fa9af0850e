// A worker thread that opens a store with the built package, and keeps it open until it is terminated.
import { parentPort, workerData } from 'node:worker_threads';
import { FileStore } from '../../../dist/stores/file/file.js';

await new FileStore(workerData).open('a:1');
parentPort?.on('message', () => {}).postMessage('open');
