/** @module raftbeat/replicas */

export type { ReplicaOptions } from './options.js';
export { inPostgres } from './postgres.js';
export type { PostgresPool } from './postgres-connection.js';
export type { DedicatedRecord, RecordCallOptions, SharedRecord } from './record.js';
export { Replica, type ReplicaEvents } from './replica.js';
