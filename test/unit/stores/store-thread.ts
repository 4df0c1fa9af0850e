// A worker thread that opens a store, and keeps it open until the thread is terminated.
import { parentPort, workerData } from 'node:worker_threads';
import { FileStore } from '../../../src/stores/file/file.js';

await new FileStore(workerData).open('a:1');
parentPort?.on('message', () => {}).postMessage('open');
