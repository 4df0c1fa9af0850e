// A preload script that makes signals behave as they do in Node on Windows.
import { ChildProcess } from 'node:child_process';

Object.defineProperty(process, 'platform', { value: 'win32' });

function checkSupported(signal) {
  if (signal === 'SIGSTOP' || signal === 'SIGCONT') throw new TypeError(`Unknown signal: ${signal}`);
}

const kill = process.kill.bind(process);
process.kill = (pid, signal) => {
  checkSupported(signal);
  return pid === process.pid && signal !== 0 ? process.reallyExit(1) : kill(pid, signal);
};

const killChild = ChildProcess.prototype.kill;
ChildProcess.prototype.kill = function (signal) {
  checkSupported(signal);
  return killChild.call(this, 'SIGKILL');
};
