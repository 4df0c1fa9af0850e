import { readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Batch, DataChanges, StoredData, StoredDatum } from '../../core/registry/datum.js';
import type { Revision } from '../../core/revision.js';
import { KeptData } from '../../runtime/store/registry-state.js';
import { corrupt, removeFiles } from './files.js';
import { encodeHeader, encodeList, LineReader } from './lines.js';

/**
 * The data files of a generation. The base file holds the data when it began, and each line of the tail file the changes of a save since. The
 * first generation begins with no data, and has no base file.
 */
const NAME = /^(?<kind>base|tail)\.(?<generation>[1-9]\d*)(?<isUnfinished>\.tmp)?$/;

export function baseOf(path: string, generation: number): string {
  return `${path}.base.${generation}`;
}

export function tailOf(path: string, generation: number): string {
  return `${path}.tail.${generation}`;
}

/** Further fields of the first line of a base file. */
interface BaseHeader {
  readonly revision: Revision;
  readonly stampFloor: number;
  readonly datums: number;
  readonly batches: number;
  /** The number of the first record in the tail file of this generation. */
  readonly nextSequence: number;
}

/** One line of a tail file: the changes of one save, and up to where batches were known to be committed then. */
export interface TailRecord extends Omit<DataChanges, 'base'> {
  readonly committedSeq: number;
}

/** The data up to a moment, and the number that the next record of a tail file gets. */
export interface Beginning {
  readonly data: KeptData;
  readonly nextSequence: number;
  readonly baseBytes: number;
}

/** The contents of all data files. */
export interface ReadData extends Beginning {
  /** The generation of the newest base file. */
  readonly first: number;
  /** The complete lines of each tail file, from that generation on. */
  readonly tails: readonly Buffer[];
  /** Whether a part of a record is at the end, which was never acknowledged. */
  readonly isTorn: boolean;
}

/**
 * Yields the lines of a base file. It also holds the tail that is not committed yet, so that all earlier generations can be removed.
 *
 * @throws the reason of `signal` if that is aborted
 */
export function* linesOfBase(
  generation: number,
  ip: string,
  { base, tail }: StoredData,
  nextSequence: number,
  signal: AbortSignal,
): Generator<Buffer> {
  const { revision, stampFloor, datums } = base;
  const counts = { datums: datums.size, batches: tail.length };
  const header: BaseHeader = { revision, stampFloor, ...counts, nextSequence };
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
 * Reads the newest base and all changes since, with other work in between. Ignores a line at the end that was not written completely.
 *
 * @throws RaftError `STORE_CORRUPT`, `STORE_MISMATCH`, `STORE_TOO_NEW`
 */
export async function readData(path: string, ip: string): Promise<ReadData> {
  const files = (await findFiles(path)).filter(({ isUnfinished }) => !isUnfinished);
  const generation = Math.max(1, ...files.map((file) => file.generation));
  const bases = files.filter(({ kind }) => kind === 'base');
  const first = Math.max(1, ...bases.map((file) => file.generation));
  const beginning = bases.length === 0 ? null : await readBase(baseOf(path, first), first, ip);
  let { data, nextSequence, baseBytes } = beginning ?? {
    data: new KeptData(),
    nextSequence: 1,
    baseBytes: 0,
  };
  const tails: Buffer[] = [];
  let isTorn = false;
  for (let each = first; each <= generation; each += 1) {
    const reader = await LineReader.open(tailOf(path, each));
    reader.header('tail', each, ip);
    for (; reader.hasMore(); nextSequence += 1) {
      if (isTorn) throw corrupt(tailOf(path, each - 1), 'it is cut short, and changes follow it');
      replay(data, reader, reader.next({ generation: each, sequence: nextSequence }) as TailRecord);
      await reader.rest();
    }
    isTorn ||= !reader.isAtEnd;
    tails.push(reader.linesRead);
  }
  return { data, nextSequence, baseBytes, first, tails, isTorn };
}

async function readBase(path: string, generation: number, ip: string): Promise<Beginning> {
  const reader = await LineReader.open(path);
  const header = reader.header('base', generation, ip) as BaseHeader;
  const datums = new Map<string, StoredDatum>();
  const append: Batch[] = [];
  for (let sequence = 1; datums.size + append.length < header.datums + header.batches; sequence += 1) {
    for (const item of reader.next({ generation, sequence }) as (StoredDatum | Batch)[]) {
      if ('key' in item) datums.set(item.key, item);
      else append.push(item);
    }
    await reader.rest();
  }
  if (!reader.isAtEnd) throw reader.corrupt('something follows its last line');
  const { revision, stampFloor, nextSequence } = header;
  const data = new KeptData({ revision, stampFloor, datums }).change({ append });
  return { data, nextSequence, baseBytes: reader.position };
}

function replay(data: KeptData, reader: LineReader, record: TailRecord): void {
  try {
    data.fold(record.committedSeq);
    data.check(record);
    data.change(record);
  } catch (cause) {
    throw reader.corrupt('its changes do not fit what they follow', cause);
  }
}

/** Removes the data files of all generations before `generation`, and those that were never finished. */
export async function removeFormer(path: string, generation: number): Promise<void> {
  const former = (await findFiles(path)).filter((file) => file.isUnfinished || file.generation < generation);
  await removeFiles(former.map((file) => file.path));
}

/**
 * Removes the data files of a first save that did not get as far as writing the state file.
 *
 * @throws RaftError `STORE_CORRUPT` if there is more, `STORE_MISMATCH`
 */
export async function removeUnused(path: string, ip: string): Promise<void> {
  const files = await findFiles(path);
  if (files.some(({ isUnfinished }) => !isUnfinished)) {
    const { first, tails, nextSequence, isTorn } = await readData(path, ip);
    if (first > 1 || tails.length > 1 || nextSequence > 1 || isTorn)
      throw corrupt(path, 'there are data files beside it that it does not mention');
  }
  await removeFiles(files.map((file) => file.path));
}

interface DataFile {
  readonly path: string;
  readonly kind: string;
  readonly generation: number;
  readonly isUnfinished: boolean;
}

async function findFiles(path: string): Promise<readonly DataFile[]> {
  const beginning = `${basename(path)}.`;
  const names = (await readdir(dirname(path))).filter((name) => name.startsWith(beginning));
  return names.flatMap((name) => {
    const { kind, generation, isUnfinished } = NAME.exec(name.slice(beginning.length))?.groups ?? {};
    if (kind === undefined) return [];
    const place = join(dirname(path), name);
    return { path: place, kind, generation: Number(generation), isUnfinished: isUnfinished !== undefined };
  });
}
