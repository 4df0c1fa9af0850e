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

export { RaftNode, type RaftNodeEvents } from './node/node.ts';

// The options, jobs, events and errors of `RaftNode`, and the in-memory test doubles.

export { RaftError, type RaftErrorCode, type RaftErrorDetails } from './core/errors.ts';
export {
  LeaderElectFinishedEvent,
  LeaderLostEvent,
  MakeLeaderEvent,
  type RaftEvents,
  StateChangeEvent,
} from './core/events.ts';
export type { Member } from './core/membership.ts';
export type { PeerSnapshot, PeerState } from './core/peer.ts';
export type { RulesName } from './core/rules.ts';
export type { Timing } from './core/timing.ts';
export { MemoryGroupStore } from './host/group-store.ts';
export type { RaftNodeOptions } from './node/options.ts';
export type { Elector, ListenerMethod } from './runtime/elector.ts';
export type { RaftWarning } from './runtime/health/warnings.ts';
export type { JobOptions, LeaderContext, WaitOptions } from './runtime/jobs/job-runner.ts';
export { outsideJob } from './runtime/jobs/running-jobs.ts';
export type { PresetName, RuntimeOptions } from './runtime/options/options.ts';
export type { StopOptions } from './runtime/options/stop-options.ts';
export type {
  LogFields,
  Logger,
  LoggerOption,
  MessageLogger,
} from './runtime/reporting/logger.ts';
export { MemoryStore } from './runtime/store/memory-store.ts';
export { MemoryNetwork, MemoryTransport } from './transports/memory.ts';

// ---- Registry and membership

export type { RegistryLimits } from './core/registry/limits.ts';
export type { Revision } from './core/revision.ts';
export type { NacosChange, NacosData } from './node/nacos/data.ts';
export type { AddPeerOptions, Published, WriteOptions } from './node/registry/client.ts';
export type { Datum, DatumListener, KeyPattern } from './node/registry/watchers.ts';
export type { Recovery } from './runtime/store/recovery.ts';
export { recoverCluster } from './stores/recover.ts';

// ---- Health and metrics

export { checkVoters, type VotersCheck } from './runtime/gate/check-voters.ts';
export type { LostRuns, RunRange } from './wire/lost-runs.ts';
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
} from './wire/metrics-reply.ts';

// ---- Extension points

export type { StoredState } from './core/outputs.ts';
export type { Base, Batch, DataChanges, Op, StoredData, StoredDatum } from './core/registry/datum.ts';
export type { GroupStore } from './host/group-store.ts';
export type { NacosDatumStore } from './node/nacos/store.ts';
export type { Clock } from './runtime/clock.ts';
export type { RaftStore, Stored } from './runtime/store/store.ts';
export type { BroadcastOptions, Receive, RequestOptions, Transport } from './runtime/transport.ts';

// ---- Protocol core

export { RaftCore } from './core/core.ts';
export { Membership, type Standpoint } from './core/membership.ts';
export { NacosDatums, type NacosHost, type NacosWrite } from './core/nacos/datums.ts';
export type { RaftCoreOptions } from './core/options.ts';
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
} from './core/outputs.ts';
export { RaftPeer } from './core/peer.ts';
export { RaftPeerSet, type RaftPeerSetOptions } from './core/peer-set.ts';
export type { Dues } from './core/peer-table.ts';
export type { DatumChange, Datums } from './core/registry/datums.ts';
export type { ChangeWait } from './core/registry/member-changes.ts';
export type { MemberChange, StoredMember } from './core/registry/members.ts';
export { Registry, type RegistryHost, type RegistryOptions } from './core/registry/registry.ts';
export type { Addressed } from './core/registry/replication.ts';
export type { Snapshot } from './core/registry/snapshot.ts';
export type { Forwarded, MembersWrite, Write } from './core/registry/writes.ts';
export type { Rules } from './core/rules.ts';
export { type LateCalls, type MemberChanges, RaftController, type Watch } from './node/controller.ts';
export type { NacosRegistry } from './node/nacos/registry.ts';
export type { Submit } from './runtime/driving/mailbox.ts';

// ---- Wire types

export type { ErrorReply } from './core/errors.ts';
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
} from './core/messages.ts';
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
} from './core/nacos/messages.ts';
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
} from './core/registry/messages.ts';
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
} from './wire/replies.ts';
