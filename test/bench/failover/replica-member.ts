/** A `Replica` with its lease in PostgreSQL. */
import pg from 'pg';
import { inPostgres, Replica } from 'raftbeat/replicas';
import { memberArguments, serveMember } from './member.js';

const { ip, directory, options } = memberArguments();
const record = inPostgres(new pg.Pool({ connectionString: options.url }), 'bench');
const raft = new Replica({ record, label: ip, leaderTimeoutMs: options.leaderTimeoutMs });

serveMember(
  {
    start: () => raft.start().then(() => raft.waitForLeader()),
    leads: () => raft.isLeader(),
    resign: () => raft.resign(),
    // Terms follow the time of day, so count leaders instead.
    onLeader: (heard) => raft.on('makeLeader', () => heard(raft.metrics().leaderChanges)),
  },
  directory,
);
