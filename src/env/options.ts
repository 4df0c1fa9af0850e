import { checkOption, RaftError } from '../core/errors.ts';
import type { RaftNodeOptions } from '../node/options.ts';
import type { HttpTransportOptions } from '../transports/http/options.ts';

/** Options for `fromEnv`. They override the environment. */
export interface EnvOptions extends Partial<RaftNodeOptions> {
  /**
   * Options for the HTTP transport that `fromEnv` creates, such as `address`, `server` and `tls`. Omit
   * `secret`: it overrides the environment, so a rotation through `RAFTBEAT_SECRETS` would have no effect. If
   * you set `address`, the variables `RAFTBEAT_MEMBERS` and `RAFTBEAT_ADDRESS` hold node ids instead of
   * addresses.
   *
   * @default none
   */
  readonly http?: Omit<HttpTransportOptions, 'listen'>;
}

const HTTP_KEYS: readonly (keyof HttpTransportOptions)[] = [
  'address',
  'bind',
  'path',
  'secret',
  'server',
  'tls',
  'ui',
  'unauthenticated',
];

/**
 * Validates the options that `RaftNode` and `HttpTransport` cannot validate themselves.
 * @throws RaftError `BAD_OPTION`
 */
export function checkEnvOptions(options: EnvOptions): void {
  checkOption('options', typeof options === 'object' && options !== null, 'an object', options);
  const misplaced = HTTP_KEYS.find((key) => Reflect.get(options, key) !== undefined);
  if (misplaced !== undefined)
    throw new RaftError(
      'BAD_OPTION',
      `${misplaced}: this is a transport option; pass it as http: { ${misplaced} }`,
    );
  const { http, transport } = options;
  if (http === undefined) return;
  checkOption('http', typeof http === 'object' && http !== null, 'an object of HttpTransport options', http);
  checkOption('http', transport === undefined, 'undefined when the transport option is set');
  checkOption(
    'http.listen',
    Reflect.get(http, 'listen') === undefined,
    'undefined; use http.server to share a port',
  );
}
