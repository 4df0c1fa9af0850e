/** A condition that needs an operator's attention, although no call has failed. */
export interface RaftWarning {
  /**
   * - `AUTHORIZE_FAILED`: a dashboard's `authorize` function threw or timed out, so a request was denied.
   * - `BAD_MESSAGE`: a message to or from a member arrived malformed or without a field, or the wrong member
   *   answered a request. Or large messages keep failing on a transport without `maxRequestBytes`.
   *   Or a `PubSubTransport` received a message that it cannot read.
   * - `BAD_SIGNATURE`: a message on a bus was ignored because of another secret, a missing secret, clock skew
   *   or late delivery. The warning appears at most once a minute.
   * - `CANNOT_SEND`: this follower receives heartbeats, but its own requests to the leader fail, so it may be
   *   unable to win an election. The message includes the cause.
   * - `CERTIFICATE_EXPIRED`: the transport's `tls.cert` has expired. Open connections still work, but new
   *   ones fail.
   * - `CERTIFICATE_NOT_RELOADED`: `tls.reloadCallback` has failed three times in a row, so the transport still
   *   uses its previous certificate.
   * - `CUT_OFF`: this node's own messages no longer come back from its bus, or its Redis server has become a
   *   replica. The warning appears once per outage, and at most once a minute.
   * - `DISCOVERY_STALLED`: discovery cannot find the expected peers, `follow` cannot apply a membership change,
   *   or it finds dead voters that must be removed.
   * - `EMPTY_STORE`: a durable store was empty at startup.
   * - `EVENT_LOOP_DELAY`: event loop delay threatens or has ended a lease. The message suggests a longer
   *   election timeout.
   * - `JOB_NOT_AWAITED`: a handover was requested from a job's async context, so it did not wait for that
   *   job. The job then kept running.
   * - `JOB_NOT_RUNNING`: this node is the leader, but a `whileLeader` job has failed, or a job ignores its
   *   aborted signal. A follower also emits this warning if a `whileLeader` job or a scheduled run
   *   outlives its leadership. After `stop()` and `start()`, it names the jobs that were not registered again.
   *   It also reports a `startJobs` call that follows another one in the same process, and a replica whose
   *   schedules all have ended PostgreSQL pools.
   * - `LARGE_RECORD`: too many schedules share one record, or a frequent schedule shares it with others. Every
   *   run rewrites the whole record.
   * - `LARGE_REGISTRY`: the registry is approaching its size limit or the available memory. The warning
   *   repeats when the size doubles.
   * - `LEAKED_TRANSACTION`: the application returned a PostgreSQL connection to its pool inside a
   *   transaction, so schedules bypass the pool until that transaction ends.
   * - `LEARNING`: this node has an empty store but the cluster holds data, so the node cannot vote until it
   *   is readmitted.
   * - `MEMBERS_IGNORED`: the `members` option differs from the registry's stored member list, which takes
   *   precedence.
   * - `NACOS_CLIENTS`: a Nacos client's request reached this node, which cannot serve it.
   * - `NACOS_LACKS`: this node cannot fetch some of the leader's data, and will not become the leader without
   *   it.
   * - `NACOS_RULES`: the cluster has only the guarantees of Nacos.
   * - `NO_AUTHENTICATION`: the transport listens beyond loopback without a secret or client certificates.
   *   Or a bus accepts unsigned messages, although its options or the environment mention a secret.
   * - `NO_LEADER`: there has been no leader for five election timeouts, or a new cluster has waited for a
   *   node for about one. The message says why and what to do, and repeats with backoff.
   * - `NO_MEMBERS`: in development, there is no member list, so this node is a cluster of its own.
   * - `OUTDATED_DEPENDENCY`: the installed version of `ws` lacks memory limits that `WebSocketTransport`
   *   relies on.
   * - `RECONNECT_FAILED`: a `Replica` cannot open a new connection to its record, and keeps using its old one.
   * - `RECORD_MISUSED`: a schedule's record has the name of the replica's lease, or its `swap()` returned an
   *   object instead of a boolean.
   * - `RECORD_NOT_DURABLE`: the MySQL server of a `Replica` is configured so that a crash can undo writes.
   *   Or the replica uses `inMemory()`, so every process runs every job.
   * - `RECORD_ROLLED_BACK`: the shared record of a `Replica` was deleted, or went back to an earlier term.
   * - `RECORD_UNAVAILABLE`: a `Replica` cannot read or write its shared record, or a scheduled run cannot
   *   renew its run lease (`runLeaseMs`) or store its result. The message includes the cause.
   * - `SCHEDULE_ABANDONED`: a schedule has stopped waiting for a call that outlasted `timeoutMs`, or such a call
   *   has ended since. See `maxAbandoned`.
   * - `SCHEDULE_AMBIGUOUS`: a cron expression has both a day of the month and a weekday, and runs when either
   *   matches.
   * - `SCHEDULE_CLOCK_SKEW`: a schedule is waiting because its stored time is ahead of this node's clock.
   * - `SCHEDULE_CONFLICT`: another service has a schedule of the same name in the same record, and took a
   *   run.
   * - `SCHEDULE_INTERRUPTED`: a scheduled run was cut short by a shutdown or failover. It will be retried,
   *   unless the job returned instead of throwing. The code also reports a canceled run, which is not retried.
   * - `SCHEDULE_KEEPS_FAILING`: three scheduled runs in a row have failed on this instance, which keeps leading.
   * - `SCHEDULE_OVERDUE`: a due run has not started although there is a leader.
   * - `SCHEDULE_SKIPPED`: missed runs will not be made up, usually because of `catchUp`.
   * - `SECOND_CLUSTER`: this node founded a cluster alone, lost its store and founded another. It has stopped
   *   leading permanently. Or this node is an observer of such a node, and its data is no longer updated.
   * - `SEND_FAILED`: the `publish` function of a `PubSubTransport` failed or hangs. The message includes the cause.
   * - `SLOW_JOB`: leadership was transferred while a job was still running, or a schedule was still storing its state.
   * - `START_DELAYED`: a pm2 worker or a development node is waiting for another process to release its store
   *   or port.
   * - `STOP_DELAYED`: `stop()` is waiting for the transport's `stop()`, for the store, or for a scheduled run
   *   that has a run lease to end or store its result. With a logger, the wait for its end is logged as information instead.
   * - `STRANGER`: a node that is not in the member list is sending requests, which is normal while you add it.
   *   While it leads, a node without a registry neither leads nor votes. Or another elector holds a replica's
   *   Kubernetes Lease.
   * - `SUSPICIOUS_VALUE`: a secret or the data directory contains something like quotes, a comment or an
   *   unexpanded variable. Or `runLeaseMs` is below two election timeouts.
   *   Or a transport, dashboard or metrics exporter is probably set up incorrectly.
   * - `THREAD_POOL_DELAY`: tasks wait so long in Node's thread pool that the saves of a durable store endanger
   *   elections. The warning appears at most once a minute.
   * - `UNKNOWN_OPTION`: a member's field or an environment variable is ignored, probably because it is
   *   misspelled. For a discovered peer's field, this is a Node.js process warning instead of an event.
   * - `VOLATILE_REGISTRY`: a multi-node registry has no durable store, so overlapping restarts can lose the
   *   quorum and the data.
   */
  readonly code:
    | 'AUTHORIZE_FAILED'
    | 'BAD_MESSAGE'
    | 'BAD_SIGNATURE'
    | 'CANNOT_SEND'
    | 'CERTIFICATE_EXPIRED'
    | 'CERTIFICATE_NOT_RELOADED'
    | 'CUT_OFF'
    | 'DISCOVERY_STALLED'
    | 'EMPTY_STORE'
    | 'EVENT_LOOP_DELAY'
    | 'JOB_NOT_AWAITED'
    | 'JOB_NOT_RUNNING'
    | 'LARGE_RECORD'
    | 'LARGE_REGISTRY'
    | 'LEAKED_TRANSACTION'
    | 'LEARNING'
    | 'MEMBERS_IGNORED'
    | 'NACOS_CLIENTS'
    | 'NACOS_LACKS'
    | 'NACOS_RULES'
    | 'NO_AUTHENTICATION'
    | 'NO_LEADER'
    | 'NO_MEMBERS'
    | 'OUTDATED_DEPENDENCY'
    | 'RECONNECT_FAILED'
    | 'RECORD_MISUSED'
    | 'RECORD_NOT_DURABLE'
    | 'RECORD_ROLLED_BACK'
    | 'RECORD_UNAVAILABLE'
    | 'SCHEDULE_ABANDONED'
    | 'SCHEDULE_AMBIGUOUS'
    | 'SCHEDULE_CLOCK_SKEW'
    | 'SCHEDULE_CONFLICT'
    | 'SCHEDULE_INTERRUPTED'
    | 'SCHEDULE_KEEPS_FAILING'
    | 'SCHEDULE_OVERDUE'
    | 'SCHEDULE_SKIPPED'
    | 'SECOND_CLUSTER'
    | 'SEND_FAILED'
    | 'SLOW_JOB'
    | 'START_DELAYED'
    | 'STOP_DELAYED'
    | 'STRANGER'
    | 'SUSPICIOUS_VALUE'
    | 'THREAD_POOL_DELAY'
    | 'UNKNOWN_OPTION'
    | 'VOLATILE_REGISTRY';
  readonly message: string;
}

export const NACOS_RULES: string =
  'the Nacos rules allow split brain: there can be two leaders for minutes. Once the last Nacos server has left the cluster, ' +
  "stop all nodes and restart them without `rules: 'nacos'`";

/** What to check if a call to a store does not return. */
export const SLOW_STORE_CAUSES: string = "the disk, and whether other work fills Node's thread pool";

export function emptyStoreText(ip: string, needsOperator: boolean): string {
  const isLost = needsOperator
    ? 'the node fetches the data from the leader, but cannot vote until you call removePeer, addPeer with its priority, and promote for it'
    : 'the node recovers automatically, provided that a quorum of nodes still have their stores';
  return `the store of ${ip} is empty. For a new cluster, start all members or set \`bootstrap: true\`. If the store was lost, ${isLost}`;
}

export function largeRegistryText(size: number, max: number): string {
  const limit = max < Number.MAX_SAFE_INTEGER ? `limit: ${max}` : 'no limit';
  return `the registry holds ${size} characters (${limit}), and every node keeps all of it in memory. Remove unused keys, or set registry.maxDataSize to a size that fits on every node`;
}

export function noMembersText(ip: string): string {
  return `the members option is not set, so ${ip} forms a single-node cluster and elects itself, as will every other instance. List all nodes in members, or set it to ['${ip}'] to run a single node`;
}

export function learningText(ip: string, readmit: boolean): string {
  const remedy = readmit
    ? 'If it is a voting member and a quorum remains, the leader restores its vote once it has caught up'
    : 'Readmission is turned off: call removePeer, addPeer with its priority, and promote to restore its vote';
  return `${ip} cannot vote, because its store was empty or replaced in a cluster that holds data. ${remedy}`;
}

/**
 * Tells an operator how to return a node to its cluster. The steps are for a node whose member list contains
 * only the node itself, although its cluster has grown.
 */
export const REJOIN_STEPS: string = "stop it, move its store's files aside, and start it with `members: []`";

export function supersededText(ip: string, leader: string): string {
  return (
    `${ip} lost its store and founded a second cluster, because it lists only itself. It has stopped leading and accepting writes, because ` +
    `${leader} leads the original cluster. To rejoin, ${REJOIN_STEPS}, and do the same on every node that it has added and that follows no other leader. Writes that it accepted in the meantime exist only in those files`
  );
}

export function staleObserverText(ip: string, voter: string): string {
  return (
    `${voter} lost its store and founded a second cluster. ${ip} follows it, but holds the original data, which is no longer updated. ` +
    `Restart ${ip} with an empty store. To keep the original data instead, stop ${voter}, move its store's files aside, and run \`raftbeat recover\` on ${ip}`
  );
}
