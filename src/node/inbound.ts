import { redactJobErrors } from '../runtime/health/health.ts';
import type { HealthMonitor } from '../runtime/health/monitor.ts';
import type { JobRunner } from '../runtime/jobs/job-runner.ts';
import { detached } from '../runtime/process/async-context.ts';
import type { Counters } from '../runtime/reporting/counters.ts';
import type { Receive } from '../runtime/transport.ts';
import type { RaftMetrics } from '../wire/metrics-reply.ts';
import { createDebug } from '../workarounds/esbuild/debug.ts';
import { RaftController, type Watch } from './controller.ts';
import type { NodeDriver } from './driver.ts';
import type { NodeWarnings } from './node-warnings.ts';
import type { RegistryClient } from './registry/client.ts';

const debug = createDebug('raftbeat:node');

/** The parts of a running node that are needed to handle inbound requests. */
export interface InboundParts {
  readonly driver: NodeDriver;
  readonly registry: RegistryClient | null;
  readonly monitor: HealthMonitor;
  readonly counters: Counters;
  readonly warnings: NodeWarnings;
  readonly jobs: JobRunner;
  readonly metrics: () => RaftMetrics;
}

/** Returns the function that the transport calls with each request. */
export function createReceive(parts: InboundParts): Receive {
  const { driver, registry } = parts;
  const submit = driver.submit.bind(driver);
  const controller = new RaftController(submit, driver, driver.nacos, createWatch(parts), registry);
  return (request, from, gone) => {
    debug('request from %s', from);
    return detached(() => controller.receive(request, gone, from));
  };
}

function createWatch({ driver, monitor, counters, warnings, jobs, metrics }: InboundParts): Watch {
  const { core } = driver;
  return {
    received: (type, isRefused) => {
      counters.rpcStats.received(type, isRefused);
      warnings.checkStaleData(core.registry?.followsWithoutData);
    },
    metrics: () => redactJobErrors(metrics()),
    isUnknown: (raw, request) => {
      if (core.registry?.soleFounder.supersededBy === undefined) monitor.checkSender(request, raw);
    },
    decoded: (request) => driver.messages?.checkRequest(request),
    undecodable: (raw, from, error) => driver.messages?.onUndecodable(raw, from, error),
    asked: (id, sender) => {
      monitor.onPeerRequest(id);
      if (id !== undefined && sender !== undefined) driver.onQuery(sender, id);
    },
    startupWaitMs: () => monitor.startupWaitMs,
    hasFailedJob: () => !core.peers.isNacos && jobs.hasFailedJob,
    hasJobFault: () => !core.peers.isNacos && jobs.shouldAvoidLeadership,
    hasJobs: () => (core.peers.isNacos ? undefined : jobs.idlePolicy.hasJobs),
  };
}
