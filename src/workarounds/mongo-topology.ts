/** The `mongodb` driver's record of the deployment, which it updates whenever a server restarts. */
interface TopologyDescription {
  readonly type: string;
  readonly servers: ReadonlyMap<string, { readonly type: string }>;
}

interface Client {
  /** Missing until the client starts to connect. */
  readonly topology?: { readonly description: TopologyDescription };
}

interface Internals {
  /** Drivers 5 and later. */
  readonly client?: Client;
  /** Driver 4. */
  readonly s?: { readonly db?: { readonly s?: { readonly client?: Client } } };
  /** In Mongoose's wrapper, the driver's collection. It is null until Mongoose has connected. */
  readonly collection?: Internals | null;
  /** In Mongoose's wrapper, the connection. */
  readonly conn?: object;
}

/**
 * `undiscovered` means that the driver is not connected, and learns the answer during its next operation.
 * `other` is a replica set, a sharded cluster, or a collection that hides its client.
 */
export type MongoDeployment = 'standalone' | 'undiscovered' | 'other';

/**
 * Tells whether a collection is on a standalone `mongod`. The driver has no public way to ask. A `hello`
 * command would add a round trip to every write, because a standalone can restart as a replica set member.
 */
export function deploymentOf(collection: object): MongoDeployment {
  try {
    return inspect(collection);
  } catch {
    // A strict stub throws when an unexpected property is read.
    return 'other';
  }
}

function inspect(given: Internals): MongoDeployment {
  if (given.collection === null && given.conn !== undefined) return 'undiscovered';
  const client = clientOf(given) ?? clientOf(given.collection ?? {});
  if (client === undefined) return 'other';
  const description = client.topology?.description;
  if (description === undefined || description.type === 'Unknown') return 'undiscovered';
  if (description.type !== 'Single') return 'other';
  // A direct connection to a replica set member is `Single` too, so the server's own type decides.
  const [server] = description.servers.values();
  if (server?.type === 'Unknown') return 'undiscovered';
  return server?.type === 'Standalone' ? 'standalone' : 'other';
}

function clientOf({ client, s }: Internals): Client | undefined {
  // A wrapper may have a `client` of its own, such as a metrics client. Only a MongoClient has `db()`.
  const found = client ?? s?.db?.s?.client;
  return 'db' in Object(found) ? found : undefined;
}
