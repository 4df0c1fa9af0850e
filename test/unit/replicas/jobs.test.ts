import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { L } from '../../support/constants.js';
import { HANDOVER_MS } from '../../support/jobs/clusters.js';
import { jobSuite } from '../../support/jobs/suite.js';
import { World } from '../../support/virtual/time.js';

jobSuite('Replica', (size) => {
  const world = new World();
  const options = { record: new MemoryRecord(), leaderTimeoutMs: L, handoverMs: HANDOVER_MS };
  const replicas = Array.from({ length: size }, () => new Replica({ ...options, clock: world.host() }));
  return { world, members: replicas.map((replica) => ({ raft: replica, service: replica })) };
});
