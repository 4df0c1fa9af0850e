import { lstat, readdir } from 'node:fs/promises';
import { basename, dirname } from 'node:path';
import type { Batch, DataChanges, StoredData, StoredDatum } from '../../core/registry/datum.ts';
import type { Revision } from '../../core/revision.ts';
import { RegistryState } from '../../runtime/store/registry-state.ts';
import { corrupt, removeFiles, succeeds } from './files.ts';
import { encodeHeader, encodeList, LineReader } from './lines.ts';

/**
 * Matches a data file's suffix. Each generation has two files. The base file is a snapshot of the data at
 * the start of the generation. The tail file is a log with one line per save. Generation 1 starts empty and
 * has no snapshot.
 */
const SUFFIX = /\.(base|tail)\.([1-9]\d*)(\.tmp)?$/;

export function snapshotPath(path: string, generation: number): string {
  return `${path}.base.${generation}`;
}

export function logPath(path: string, generation: number): string {
  return `${path}.tail.${generation}`;
}

/** The header fields specific to a snapshot. */
interface SnapshotHeader {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly datums: number;
  readonly batches: number;
  /** The sequence number of the first line in this generation's log. */
  readonly nextSequence: number;
}

/** One log line: the changes of a save, and the commit index at the time of that save. */
export interface TailRecord extends Omit<DataChanges, 'base'> {
  readonly committedSeq: number;
}

/** The registry data at one position in the log, and the sequence number of the next log line. */
export interface Checkpoint {
  readonly data: RegistryState;
  readonly nextSequence: number;
  readonly snapshotBytes: number;
}

/** The contents of all data files. */
export interface ReadData extends Checkpoint {
  /** The generation of the newest snapshot. */
  readonly first: number;
  /** The complete lines of each log, from generation `first` onward. */
  readonly tails: readonly Buffer[];
  /** Whether the log ends with a torn (partly written) line. Such a line was never acknowledged. */
  readonly isTorn: boolean;
}

/**
 * Yields the lines of a snapshot. The snapshot includes uncommitted batches, so that all older generations
 * can be deleted.
 *
 * @throws the abort reason of `signal`
 */
export function* snapshotLines(
  generation: number,
  ip: string,
  { base, tail }: StoredData,
  nextSequence: number,
  signal: AbortSignal,
): Generator<Buffer> {
  const { revision, stampFloor, datums } = base;
  const counts = { datums: datums.size, batches: tail.length };
  const header: SnapshotHeader = { revision, stampFloor, ...counts, nextSequence };
  yield encodeHeader('base', generation, ip, header);
  const items = function* (): Generator<StoredDatum | Batch> {
    yield* datums.values();
    yield* tail;
  };
  for (const line of encodeList(generation, items())) {
    signal.throwIfAborted();
    yield line;
  }
}

/**
 * Loads the newest snapshot and replays the logs, yielding to the event loop regularly. A torn last line is
 * ignored.
 *
 * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`
 */
export async function readData(path: string, ip: string): Promise<ReadData> {
  const files = (await findFiles(path)).filter(({ isUnfinished }) => !isUnfinished);
  const generation = Math.max(1, ...files.map((file) => file.generation));
  const bases = files.filter(({ kind }) => kind === 'base');
  const first = Math.max(1, ...bases.map((file) => file.generation));
  await checkNotSplit(path, files, first);
  const beginning = bases.length === 0 ? null : await readSnapshot(snapshotPath(path, first), first, ip);
  let { data, nextSequence, snapshotBytes } = beginning ?? {
    data: new RegistryState(),
    nextSequence: 1,
    snapshotBytes: 0,
  };
  const tails: Buffer[] = [];
  let isTorn = false;
  for (let each = first; each <= generation; each += 1) {
    const reader = await LineReader.open(logPath(path, each));
    reader.header('tail', each, ip);
    for (; reader.hasMore(); nextSequence += 1) {
      if (isTorn) throw corrupt(logPath(path, each - 1), 'it is truncated, but a later log contains changes');
      replay(data, reader, reader.next({ generation: each, sequence: nextSequence }) as TailRecord);
      await reader.yieldIfDue();
    }
    isTorn ||= !reader.isAtEnd;
    tails.push(reader.linesRead);
  }
  return { data, nextSequence, snapshotBytes, first, tails, isTorn };
}

/**
 * A store can have a separate history for each spelling of its name. A log that looks obsolete can then hold
 * the latest writes, and must not be deleted.
 */
async function checkNotSplit(path: string, files: readonly DataFile[], first: number): Promise<void> {
  const logs = files.filter(({ kind }) => kind === 'tail').sort((a, b) => b.generation - a.generation);
  const [newest] = logs;
  const other = logs.find(({ generation, spelling }) => generation < first && spelling !== newest?.spelling);
  if (newest === undefined || other === undefined) return;
  if ((await lstat(other.path)).mtimeMs <= (await lstat(newest.path)).mtimeMs) return;
  const names = [other, newest].map(({ spelling, generation }) => logPath(spelling, generation));
  throw corrupt(path, `it was used under two spellings, so ${names.join(' and ')} hold different writes`);
}

async function readSnapshot(path: string, generation: number, ip: string): Promise<Checkpoint> {
  const reader = await LineReader.open(path);
  const header = reader.header('base', generation, ip) as SnapshotHeader;
  const datums = new Map<string, StoredDatum>();
  const append: Batch[] = [];
  for (let sequence = 1; datums.size + append.length < header.datums + header.batches; sequence += 1) {
    for (const item of reader.next({ generation, sequence }) as (StoredDatum | Batch)[]) {
      if ('key' in item) datums.set(item.key, item);
      else append.push(item);
    }
    await reader.yieldIfDue();
  }
  if (!reader.isAtEnd) throw reader.corrupt('unexpected data after the last line');
  const { revision, stampFloor, nextSequence } = header;
  const data = new RegistryState({ revision, stampFloor, datums }).change({ append });
  return { data, nextSequence, snapshotBytes: reader.position };
}

function replay(data: RegistryState, reader: LineReader, record: TailRecord): void {
  try {
    data.fold(record.committedSeq);
    data.check(record);
    data.change(record);
  } catch (cause) {
    throw reader.corrupt('a record is inconsistent with the preceding data', cause);
  }
}

/** Deletes unfinished data files, and the data files of all generations before `generation`. */
export async function removeObsolete(path: string, generation: number): Promise<void> {
  const former = (await findFiles(path)).filter((file) => file.isUnfinished || file.generation < generation);
  await removeFiles(former.map((file) => file.path));
}

/**
 * Deletes the empty log that remains if the process crashed during the first save, before it updated the
 * state file.
 *
 * @throws RaftError `STORE_CORRUPT` if the files contain data; `STORE_MISMATCH` if they belong to another
 *   node
 */
export async function removeUnused(path: string, ip: string): Promise<void> {
  const files = await findFiles(path);
  if (files.some(({ isUnfinished }) => !isUnfinished)) {
    const { first, tails, nextSequence, isTorn } = await readData(path, ip);
    if (first > 1 || tails.length > 1 || nextSequence > 1 || isTorn)
      throw corrupt(path, 'it is missing or older than its data files');
  }
  await removeFiles(files.map((file) => file.path));
}

interface DataFile {
  readonly path: string;
  /** The store's name as the directory lists it for this file. */
  readonly spelling: string;
  readonly kind: string;
  readonly generation: number;
  readonly isUnfinished: boolean;
}

/**
 * Lists the store's data files. On macOS and Windows, a file may be listed in another letter case or Unicode
 * form than `path` has. Elsewhere, such a file belongs to another store. Only the file system knows which
 * applies, so each file that is listed under another name is looked up under this store's name.
 */
async function findFiles(path: string): Promise<readonly DataFile[]> {
  const files = new Map<string, DataFile>();
  const names = await readdir(dirname(path));
  for (const name of names) {
    const [suffix, kind, generation, temporary] = SUFFIX.exec(name) ?? [];
    if (kind === undefined) continue;
    if (files.has(path + suffix)) continue;
    const file = {
      path: path + suffix,
      spelling: listedName(basename(path + suffix), names).replace(SUFFIX, ''),
      kind,
      generation: Number(generation),
      isUnfinished: temporary !== undefined,
    };
    if (name === basename(file.path) || (await succeeds(lstat(file.path), 'ENOENT')))
      files.set(file.path, file);
  }
  return [...files.values()];
}

/** Returns how a directory lists the file `name`. An exact match wins, because the others are then other files. */
function listedName(name: string, names: readonly string[]): string {
  const fold = (text: string): string => text.normalize().toUpperCase();
  return names.includes(name) ? name : (names.find((listed) => fold(listed) === fold(name)) ?? name);
}
