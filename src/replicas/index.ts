/** @module raftbeat/replicas */

export { inKubernetes, type KubernetesOptions } from './kubernetes/record.js';
export { type InMemoryOptions, inMemory } from './memory/record.js';
export { inMongo, type MongoCollection } from './mongo/record.js';
export type { NodeOrReplica } from './node-or-replica.js';
export type { ReplicaOptions } from './options.js';
export type { PostgresPool } from './postgres/driver.js';
export { inPostgres, type PostgresOptions } from './postgres/record.js';
export type { DedicatedRecord, RecordCallOptions, SharedRecord } from './record.js';
export { Replica, type ReplicaEvents } from './replica.js';
