import { Replica } from 'raftbeat/replicas';
import { MemoryRecord } from 'raftbeat/testing';
import { L } from '../../support/constants.ts';
import { HANDOVER_MS, PEER_CLUSTERS } from '../../support/jobs/clusters.ts';
import { jobSuite } from '../../support/jobs/suite.ts';
import { forbidUnhandledRejections } from '../../support/promises.ts';
import { sweep } from '../../support/sweeps.ts';
import { World } from '../../support/virtual/time.ts';

forbidUnhandledRejections();

jobSuite('Replica', (size) => {
  const world = new World();
  const options = { record: new MemoryRecord(), leaderTimeoutMs: L, handoverMs: HANDOVER_MS };
  const replicas = Array.from({ length: size }, () => new Replica({ ...options, clock: world.host() }));
  return { world, members: replicas.map((replica) => ({ raft: replica, service: replica })) };
});

for (const [name, create] of sweep(PEER_CLUSTERS)) jobSuite(name, create);
