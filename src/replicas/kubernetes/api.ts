import { abortable } from '../abortable.ts';
import type { ConnectionRunner, Connector } from '../connections/connection-owner.ts';
import { Connection } from './connection.ts';
import type { ServiceAccount } from './service-account.ts';

/** The location of a Kubernetes Lease, and the settings for reaching its API server. */
export interface LeaseAddress {
  readonly host: string;
  readonly port: number;
  readonly account: ServiceAccount;
  readonly namespace: string;
  readonly name: string;
}

export interface ApiReply {
  readonly status: number;
  /** A Kubernetes `Lease` object, or a `Status` object if the request failed. */
  readonly body: { readonly reason?: string; readonly message?: string };
  /** How long the server asks clients to wait, or 0. */
  readonly retryAfterMs: number;
}

interface ApiRequest {
  readonly method: 'GET' | 'PUT';
  readonly query?: string;
  readonly body?: string;
}

export function connectorFor(address: LeaseAddress): Connector<Connection> {
  const { host, port, account } = address;
  return {
    open: async (signal) => Connection.open({ host, port, ca: account.read('ca.crt') }, signal),
    async probe(connection, signal) {
      const { status } = await abortable(signal, () => send(connection, address, { method: 'GET' }));
      if (isUnavailable(status)) throw new Error(`the API server answered ${status}`);
    },
  };
}

/** Sends requests for one Lease. */
export class LeaseApi {
  readonly #address: LeaseAddress;
  readonly #connection: ConnectionRunner<Connection>;

  constructor(address: LeaseAddress, connection: ConnectionRunner<Connection>) {
    this.#address = address;
    this.#connection = connection;
  }

  get(signal: AbortSignal): Promise<ApiReply> {
    return this.#send({ method: 'GET' }, signal);
  }

  /**
   * Updates the Lease with PUT, which also creates a missing Lease. POST is not used, because RBAC cannot
   * restrict a POST to one resource name.
   */
  put(
    lease: object,
    signal: AbortSignal,
    { isDryRun = false }: { readonly isDryRun?: boolean } = {},
  ): Promise<ApiReply> {
    return this.#send(
      { method: 'PUT', query: isDryRun ? '?dryRun=All' : '', body: JSON.stringify(lease) },
      signal,
    );
  }

  async #send(request: ApiRequest, signal: AbortSignal): Promise<ApiReply> {
    const reply = await this.#connection.run(signal, async (connection) => {
      if (connection.ca === this.#address.account.read('ca.crt'))
        return send(connection, this.#address, request);
      // The CA has been rotated, so verify the server again.
      connection.close();
      return null;
    });
    return reply ?? this.#send(request, signal);
  }
}

async function send(
  connection: Connection,
  { account, namespace, name }: LeaseAddress,
  { method, query = '', body }: ApiRequest,
): Promise<ApiReply> {
  const path = `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}${query}`;
  const headers = {
    accept: 'application/json',
    authorization: `Bearer ${account.read('token')}`,
    'content-type': 'application/json',
    'user-agent': 'raftbeat',
  };
  const response = await connection.request({ method, path, headers }, body);
  const { statusCode: status = 0 } = response;
  let text = '';
  for await (const chunk of response.setEncoding('utf8')) text += chunk;
  // A load balancer picks the API server for each connection, and another server may be healthy.
  if (isUnavailable(status)) connection.close();
  const retryAfterMs = 1_000 * (Number(response.headers['retry-after']) || 0);
  return { status, body: parseBody(text), retryAfterMs };
}

function isUnavailable(status: number): boolean {
  return status === 429 || status >= 500;
}

/**
 * Parses JSON, and treats anything else as an error message. An overloaded server or a proxy answers in plain
 * text.
 */
function parseBody(text: string): ApiReply['body'] {
  try {
    return Object(JSON.parse(text));
  } catch {
    return { message: text.trim().slice(0, 200) };
  }
}
