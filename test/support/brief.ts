// `npm run verify -- --brief` shortens the tests that repeat one check for many seeds or versions.

export const IS_BRIEF: boolean = process.env['VERIFY_BRIEF'] !== undefined;

/** The files that a brief run leaves out, because they repeat a suite that it still runs. */
export const FULL_ONLY: readonly string[] = [
  // A brief run keeps the connection faults on PostgreSQL and MariaDB, and each other record's own faults.
  'test/integration/records/faults/kubernetes.test.ts',
  'test/integration/records/faults/mongo.test.ts',
  'test/integration/records/faults/mysql.test.ts',
  // It sends the same signals to the same program on PostgreSQL.
  'test/integration/records/run-lease.test.ts',
  // It runs the same suite on three other brokers.
  'test/integration/brokers/pubsub/rabbitmq.test.ts',
];

/** Returns `count`, or a fifth of it in a brief run. */
export function seedCount(count: number): number {
  return IS_BRIEF ? Math.ceil(count / 5) : count;
}

/** Returns `all`, or only the last one in a brief run. List the newest version last. */
export function versions<T>(all: readonly T[]): readonly T[] {
  return IS_BRIEF ? all.slice(-1) : all;
}
