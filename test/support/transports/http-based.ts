import { syncBuiltinESMExports } from 'node:module';
import { HttpTransport, type HttpTransportOptions } from '../../../src/transports/http/http.ts';
import { WebSocketTransport } from '../../../src/transports/websocket/websocket.ts';
import { freeAddress } from '../ports.ts';
import { answerPeer, cleanups } from './http.ts';

/** The transports that take `HttpTransportOptions`, as rows for `describe.each`. */
export const HTTP_BASED = [
  ['HttpTransport', HttpTransport],
  ['WebSocketTransport', WebSocketTransport],
] as const;

/**
 * Returns a function that starts an instance of `Transport` for this test. The function also collects the
 * codes of the transport's warnings.
 */
export function starter(Transport: (typeof HTTP_BASED)[number][1]) {
  return async (options: HttpTransportOptions = {}) => {
    const ip = await freeAddress();
    const transport = new Transport(options);
    const warnings: string[] = [];
    const restart = async (): Promise<void> => {
      await transport.stop();
      await transport.start(ip, answerPeer, undefined, ({ code }) => warnings.push(code));
    };
    cleanups.push(() => transport.stop());
    await restart();
    return { ip, transport, warnings, restart };
  };
}

/** Makes spies on Node's modules visible to ES module imports until the test ends. */
export function publishSpies(): void {
  syncBuiltinESMExports();
  cleanups.push(syncBuiltinESMExports);
}
