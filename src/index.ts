/**
 * Embeddable leader election for Node.js. Run several instances of a service, and at most one is the leader
 * at any time.
 *
 * Start with {@link RaftNode}, one node of the cluster: `whileLeader` runs a job on the leader, `isLeader`
 * checks the lease, and the `makeLeader` event announces each new leader on every node. `HttpTransport` from
 * `raftbeat/http` connects the nodes, and `FileStore` from `raftbeat/file` persists their votes.
 *
 * | Category | Use it to |
 * |---|---|
 * | Everyday use | Run jobs on the leader. {@link Elector} accepts a node, a group or a replica, and {@link MemoryNetwork} connects nodes in tests |
 * | Registry and membership | Use the replicated key-value store, and change or recover the member list |
 * | Health and metrics | Read the result of `metrics()`, and pace a rolling deploy with {@link checkVoters} |
 * | Extension points | Write your own {@link Transport} or {@link RaftStore} |
 * | Protocol core | Drive the pure state machine, {@link RaftCore}, yourself |
 * | Wire types | Inspect the messages between nodes |
 *
 * @module raftbeat
 */

// Each heading below becomes a category of the API reference, in this order.

// ---- Everyday use

export { RaftNode, type RaftNodeEvents } from './node/node.js';

// The options, jobs, events and errors of `RaftNode`, and the in-memory test doubles.

export { RaftError, type RaftErrorCode, type RaftErrorDetails } from './core/errors.js';
export {
  LeaderElectFinishedEvent,
  LeaderLostEvent,
  MakeLeaderEvent,
  type RaftEvents,
  StateChangeEvent,
} from './core/events.js';
export type { Member } from './core/membership.js';
export type { PeerSnapshot, PeerState } from './core/peer.js';
export type { RulesName } from './core/rules.js';
export type { Timing } from './core/timing.js';
export { MemoryGroupStore } from './host/group-store.js';
export type { RaftNodeOptions } from './node/options.js';
export type { Elector, ListenerMethod } from './runtime/elector.js';
export type { RaftWarning } from './runtime/health/warnings.js';
export type { JobOptions, LeaderContext, WaitOptions } from './runtime/jobs/job-runner.js';
export { outsideJob } from './runtime/jobs/running-jobs.js';
export type { PresetName, RuntimeOptions } from './runtime/options/options.js';
export type { StopOptions } from './runtime/options/stop-options.js';
export type {
  LogFields,
  Logger,
  LoggerOption,
  MessageLogger,
} from './runtime/reporting/logger.js';
export { MemoryStore } from './runtime/store/memory-store.js';
export { MemoryNetwork, MemoryTransport } from './transports/memory.js';

// ---- Registry and membership

export type { RegistryLimits } from './core/registry/limits.js';
export type { Revision } from './core/revision.js';
export type { NacosChange, NacosData } from './node/nacos/data.js';
export type { AddPeerOptions, Published, WriteOptions } from './node/registry/client.js';
export type { Datum, DatumListener, KeyPattern } from './node/registry/watchers.js';
export type { Recovery } from './runtime/store/recovery.js';
export { recoverCluster } from './stores/recover.js';

// ---- Health and metrics

export { checkVoters, type VotersCheck } from './runtime/gate/check-voters.js';
export type {
  AttemptCounts,
  CommonMetrics,
  EventLoopDelay,
  Health,
  HostMetrics,
  JobFault,
  JobStatus,
  LeaderChange,
  LinkMetrics,
  PeerMetrics,
  PeerProblem,
  RaftMetrics,
  ReceivedMetrics,
  SaveMetrics,
  ScheduleAttempt,
  ScheduleRunStatus,
  ScheduleStatus,
  SentMetrics,
  Tally,
} from './wire/metrics-reply.js';

// ---- Extension points

export type { StoredState } from './core/outputs.js';
export type { Base, Batch, DataChanges, Op, StoredData, StoredDatum } from './core/registry/datum.js';
export type { GroupStore } from './host/group-store.js';
export type { NacosDatumStore } from './node/nacos/store.js';
export type { Clock } from './runtime/clock.js';
export type { RaftStore, Stored } from './runtime/store/store.js';
export type { BroadcastOptions, Receive, RequestOptions, Transport } from './runtime/transport.js';

// ---- Protocol core

export { RaftCore } from './core/core.js';
export { Membership, type Standpoint } from './core/membership.js';
export { NacosDatums, type NacosHost, type NacosWrite } from './core/nacos/datums.js';
export type { RaftCoreOptions } from './core/options.js';
export type {
  AnswerOutput,
  ChangesOutput,
  FetchPeerOutput,
  FoldOutput,
  NacosDatumOutput,
  NacosLacksOutput,
  NacosWrittenOutput,
  Output,
  SaveOutput,
  SendOutput,
} from './core/outputs.js';
export { RaftPeer } from './core/peer.js';
export { RaftPeerSet, type RaftPeerSetOptions } from './core/peer-set.js';
export type { Dues } from './core/peer-table.js';
export type { DatumChange, Datums } from './core/registry/datums.js';
export type { ChangeWait } from './core/registry/member-changes.js';
export type { MemberChange, StoredMember } from './core/registry/members.js';
export { Registry, type RegistryHost, type RegistryOptions } from './core/registry/registry.js';
export type { Addressed } from './core/registry/replication.js';
export type { Snapshot } from './core/registry/snapshot.js';
export type { Forwarded, MembersWrite, Write } from './core/registry/writes.js';
export type { Rules } from './core/rules.js';
export { type LateCalls, type MemberChanges, RaftController, type Watch } from './node/controller.js';
export type { NacosRegistry } from './node/nacos/registry.js';
export type { Submit } from './runtime/driving/mailbox.js';

// ---- Wire types

export type { ErrorReply } from './core/errors.js';
export type {
  Beat,
  BeatReply,
  Beats,
  DatumKey,
  GroupRequest,
  GroupRequests,
  HoldRequest,
  LedGroup,
  MembersRequest,
  PeerReply,
  RaftRequest,
  ResignRequest,
  Transfer,
  Vote,
  VoteReply,
} from './core/messages.js';
export type {
  NacosCommit,
  NacosDatum,
  NacosDatumsReply,
  NacosDelete,
  NacosDoneReply,
  NacosGet,
  NacosPublish,
  NacosRemove,
  NacosRequest,
  NacosValue,
} from './core/nacos/messages.js';
export type {
  BeatData,
  BeatDataReply,
  DatumsReply,
  ForwardedWrite,
  Founder,
  KeysReply,
  ListedKey,
  MemberRequest,
  ReadReply,
  StoreIdentity,
  WriteReply,
  WritesReply,
  WritesRequest,
} from './core/registry/messages.js';
export type {
  BeatsReply,
  GroupReplies,
  HoldReply,
  HostStateReply,
  LeaderReply,
  MembersReply,
  RaftReply,
  RefusedBeat,
  ResignReply,
  StateReply,
} from './wire/replies.js';
