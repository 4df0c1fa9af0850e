// Node's built-in modules are loaded on first use, so that `raftbeat/replicas` also loads in runtimes that
// lack them.
import type { IncomingMessage } from 'node:http';
import type { Agent } from 'node:https';
import { createAgent } from './agent.js';
import type { ServiceAccount } from './service-account.js';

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

/**
 * Sends requests for one Lease. It uses HTTP/1.1 and its own agent, so that aborting a request discards a
 * dead connection.
 */
export class LeaseApi {
  readonly #address: LeaseAddress;
  readonly #agent: Agent;

  constructor(address: LeaseAddress) {
    this.#address = address;
    this.#agent = createAgent(address.host);
  }

  get(signal: AbortSignal): Promise<ApiReply> {
    return this.#send('GET', '', undefined, signal);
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
    return this.#send('PUT', isDryRun ? '?dryRun=All' : '', JSON.stringify(lease), signal);
  }

  close(): void {
    this.#agent.destroy();
  }

  async #send(
    method: string,
    query: string,
    body: string | undefined,
    signal: AbortSignal,
  ): Promise<ApiReply> {
    signal.throwIfAborted();
    const { host, port, account, namespace, name } = this.#address;
    const options = {
      protocol: 'https:',
      host,
      port,
      method,
      path: `/apis/coordination.k8s.io/v1/namespaces/${namespace}/leases/${name}${query}`,
      headers: {
        accept: 'application/json',
        authorization: `Bearer ${account.read('token')}`,
        'content-type': 'application/json',
        'user-agent': 'raftbeat',
      },
      ca: account.read('ca.crt'),
      agent: this.#agent,
      signal,
    };
    // Use `ClientRequest` directly, because packages such as global-agent patch `https.request` to replace
    // our agent with a proxy agent.
    const { ClientRequest } = process.getBuiltinModule('node:http');
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      new ClientRequest(options, resolve).on('error', reject).end(body);
    });
    const { statusCode: status = 0, socket } = response;
    // A load balancer picks the API server for each connection, and another server may be healthy.
    if (status === 429 || status >= 500) response.once('end', () => socket.destroy());
    let text = '';
    for await (const chunk of response.setEncoding('utf8')) text += chunk;
    const retryAfterMs = 1_000 * (Number(response.headers['retry-after']) || 0);
    return { status, body: parseBody(text), retryAfterMs };
  }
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
