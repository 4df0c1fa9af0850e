// Adapts a logger that takes the message first. raftbeat calls `info(fields, message)`.
import { configure, getConsoleSink, getLogger } from '@logtape/logtape';
import { MemoryStore, RaftNode } from 'raftbeat';

await configure({ sinks: { console: getConsoleSink() }, loggers: [{ category: [], sinks: ['console'] }] });

const log = getLogger('raftbeat');
// LogTape reads its first argument as a template, so the message goes into a field.
const at = (level) => (fields, message) => log[level]('{message}', { ...fields, message });
const logger = { info: at('info'), warn: at('warn'), error: at('error') };

const raft = new RaftNode({ ip: 'billing', store: new MemoryStore(), logger });
await raft.elect();
await raft.stop();
