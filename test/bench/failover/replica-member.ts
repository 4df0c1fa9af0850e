/** A `Replica` with its lease on the server at `options.url`. */
import { Replica } from 'raftbeat/replicas';
import { connect } from '../../integration/records/open.js';
import { memberArguments, serveMember } from './member.js';

const { ip, directory, options } = memberArguments();
const record = connect(options.url).open('bench');
const raft = new Replica({ record, label: ip, leaderTimeoutMs: options.leaderTimeoutMs });

serveMember(
  {
    start: () => raft.start().then(() => raft.waitForLeader()),
    leads: () => raft.isLeader(),
    resign: () => raft.resign(),
    // Report the number of leader changes instead of the term, because a replica derives its terms from the
    // time of day.
    onLeader: (heard) => raft.on('makeLeader', () => heard(raft.metrics().leaderChanges)),
  },
  directory,
);
