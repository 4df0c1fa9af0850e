/** @module raftbeat/testing */

export type { CaseRunner, ContractCase } from './contract.js';
export { groupStoreContract } from './group-store-contract.js';
export { checkLinearizable, type Linearizability, type LinearizableOptions } from './linearizable.js';
export { MemoryRecord } from './memory-record.js';
export { type RecordHarness, recordContract } from './record-contract.js';
export type {
  PublishOperation,
  ReadOperation,
  Refusal,
  RegistryOperation,
  RemoveOperation,
} from './registry-model.js';
export type { CheckName, Violation } from './sim/checks.js';
export type { DataReport } from './sim/clients.js';
export {
  FAULT_KINDS,
  type Fault,
  type FaultKind,
  type FaultTrigger,
  type LinkWeather,
} from './sim/faults.js';
export type { SimOptions } from './sim/options.js';
export { type ShrunkRun, shrink } from './sim/shrink.js';
export { formatReport, type SimReport, simulate } from './sim/simulate.js';
export type { SimGroup, SimGroupHost, SimHostClass, SimNode, SimNodeClass, SimPeer } from './sim/subjects.js';
export { formatTimeline, type TimelineEntry } from './sim/timeline.js';
export type { StoreHarness, StorePlace } from './store-bench.js';
export { storeContract } from './store-contract.js';
export {
  type TransportContractOptions,
  type TransportHarness,
  type TransportNetwork,
  transportContract,
} from './transport-contract.js';
