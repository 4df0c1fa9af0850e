/** @module raftbeat/testing */

export type { CaseRunner, ContractCase } from './contract.ts';
export { groupStoreContract } from './group-store-contract.ts';
export { checkLinearizable, type Linearizability, type LinearizableOptions } from './linearizable.ts';
export { MemoryRecord } from './memory-record.ts';
export { type RecordHarness, recordContract } from './record-contract.ts';
export type {
  PublishOperation,
  ReadOperation,
  Refusal,
  RegistryOperation,
  RemoveOperation,
} from './registry-model.ts';
export type { CheckName, Violation } from './sim/checks.ts';
export type { DataReport } from './sim/clients.ts';
export {
  FAULT_KINDS,
  type Fault,
  type FaultKind,
  type FaultTrigger,
  type LinkWeather,
} from './sim/faults.ts';
export type { SimOptions } from './sim/options.ts';
export { type ShrunkRun, shrink } from './sim/shrink.ts';
export { formatReport, type SimReport, simulate } from './sim/simulate.ts';
export type { SimGroup, SimGroupHost, SimHostClass, SimNode, SimNodeClass, SimPeer } from './sim/subjects.ts';
export { formatTimeline, type TimelineEntry } from './sim/timeline.ts';
export type { StoreHarness, StorePlace } from './store-bench.ts';
export { storeContract } from './store-contract.ts';
export {
  type TransportContractOptions,
  type TransportHarness,
  type TransportNetwork,
  transportContract,
} from './transport-contract.ts';
