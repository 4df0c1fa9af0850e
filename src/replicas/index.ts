/** @module raftbeat/replicas */

export { inKubernetes, type KubernetesOptions } from './kubernetes/record.ts';
export { type InMemoryOptions, inMemory } from './memory/record.ts';
export { inMongo, type MongoCollection } from './mongo/record.ts';
export type { NodeOrReplica } from './node-or-replica.ts';
export type { ReplicaOptions } from './options.ts';
export type { PostgresPool } from './postgres/driver.ts';
export { inPostgres, type PostgresOptions } from './postgres/record.ts';
export type { DedicatedRecord, RecordCallOptions, SharedRecord } from './record.ts';
export { Replica, type ReplicaEvents } from './replica.ts';
