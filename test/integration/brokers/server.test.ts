// Tests the class that starts every broker and database of the test kit.
import { expect, test } from 'vitest';
import { cleanups } from '../../support/cleanups.ts';
import { type Program, Server } from '../../support/servers/server.ts';

const LISTEN = "net.createServer().listen(process.argv[1], '127.0.0.1')";
const FAIL = "console.log('starting'); console.error('bad settings'); process.exit(3)";
const FAILURE = /exited with 3 during startup:\nstarting\nbad settings\n$/;

/** A server that runs the next script at each start. */
const running = (...scripts: string[]): Program => ({
  name: process.execPath,
  args: (port) => ['--eval', scripts.shift()!, port],
});

test('start() rejects with the output of a server that exits', async () => {
  await expect(Server.start(running(FAIL))).rejects.toThrow(FAILURE);
});

test('start() names the signal that killed a server', async () => {
  await expect(Server.start(running("process.kill(process.pid, 'SIGKILL')"))).rejects.toThrow('SIGKILL');
});

test('start() rejects if the program does not exist', async () => {
  await expect(Server.start({ name: '/no/such/server', args: () => [] })).rejects.toThrow('ENOENT');
});

test('restart() rejects with the output of the new process', async () => {
  const server = await Server.start(running(`console.log('first'); ${LISTEN}`, FAIL));
  await expect(server.restart()).rejects.toThrow(FAILURE);
});

test('waitUntilReady() rejects if the server exits after it has opened its port', async () => {
  const server = await Server.start(running(`process.on('SIGHUP', () => { ${FAIL} }); ${LISTEN}`));
  cleanups.push(() => server.end());
  server.reload();
  await expect(server.waitUntilReady(() => Promise.reject(new Error('not yet')))).rejects.toThrow(FAILURE);
});
