/** @module raftbeat/replicas */

export { inPostgres } from './postgres.js';
export type { PostgresPool } from './postgres-connection.js';
export type { DedicatedRecord, RecordCallOptions, SharedRecord } from './record.js';
