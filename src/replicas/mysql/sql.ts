export const MAX_NAME_BYTES = 255;

/** The columns are binary, because even the collation `utf8mb4_bin` ignores trailing spaces. */
export const CREATE_TABLE: string = `CREATE TABLE IF NOT EXISTS raftbeat_records (name VARBINARY(${MAX_NAME_BYTES}) PRIMARY KEY, value LONGBLOB NOT NULL) ENGINE=InnoDB`;

export const SET_UP_SESSION: string = [
  // Without autocommit, a write would be rolled back when the connection closes.
  'SET autocommit = 1',
  // Without strict mode, a column that an administrator made too small would truncate the value.
  "sql_mode = 'STRICT_ALL_TABLES,NO_ENGINE_SUBSTITUTION'",
  // The server keeps waiting for a lock after the client has left, so aborted calls could use up its connections.
  'innodb_lock_wait_timeout = 1',
  'lock_wait_timeout = 1',
].join(', ');

export const SELECT = 'SELECT value FROM raftbeat_records WHERE name = ?';
/** Returns null in place of a value that has the given digest. */
export const SELECT_IF_CHANGED =
  'SELECT IF(SHA2(value, 256) = ?, NULL, value) AS value FROM raftbeat_records WHERE name = ?';

/**
 * With ON DUPLICATE KEY, two concurrent calls could both succeed. INSERT IGNORE would truncate values.
 * @param tag a comment that identifies the writer in the server's process list
 */
export const insert = (tag: string): string =>
  `INSERT ${tag} INTO raftbeat_records (name, value) VALUES (?, ?)`;
/** The compare-and-swap is a single statement, so a process that pauses holds no lock. */
export const update = (tag: string): string =>
  `UPDATE ${tag} raftbeat_records SET value = ? WHERE name = ? AND value = ?`;

/**
 * Fails as an update would without the privilege, or on a read-only server. A real update can be logged even if it
 * matches no row, and then waits for a full disk or a missing standby.
 */
export const EXPLAIN_UPDATE = "EXPLAIN UPDATE raftbeat_records SET value = value WHERE name = ''";
/** Shows the first 100 characters of each running statement. An account needs no privilege to see its own. */
export const SHOW_PROCESSLIST = 'SHOW PROCESSLIST';
export const SELECT_FLUSH_SETTING = 'SELECT @@innodb_flush_log_at_trx_commit AS setting';

/** Fills in the placeholders. A hexadecimal literal needs no escaping, whatever the character set or SQL mode. */
export function withLiterals(sql: string, values: readonly Buffer[]): string {
  let next = 0;
  return sql.replace(/\?/g, () => `X'${values[next++]?.toString('hex')}'`);
}
