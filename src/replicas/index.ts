/** @module raftbeat/replicas */

export type { ReplicaOptions } from './options.js';
export type { PostgresPool } from './postgres/driver.js';
export { inPostgres, type PostgresOptions } from './postgres/record.js';
export type { DedicatedRecord, RecordCallOptions, SharedRecord } from './record.js';
export { Replica, type ReplicaEvents } from './replica.js';
