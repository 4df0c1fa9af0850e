import { createHash } from 'node:crypto';

/** A file system operation within one directory. `file` identifies an open file. */
export type DiskStep =
  | {
      readonly type: 'open';
      readonly file: number;
      readonly name: string;
      readonly truncates: boolean;
      /** Whether each write is durable when it returns (`O_DSYNC`). */
      readonly isDurable: boolean;
    }
  | {
      readonly type: 'write';
      readonly file: number;
      readonly bytes: Buffer;
      /** The write offset. Omitted for an append. */
      readonly position?: number;
    }
  | { readonly type: 'sync'; readonly file: number }
  | { readonly type: 'rename'; readonly from: string; readonly to: string }
  | { readonly type: 'remove'; readonly name: string }
  | { readonly type: 'syncDirectory' };

/** The contents of the directory after a crash. */
export type Image = ReadonlyMap<string, Buffer>;

export type DiskWrite = Extract<DiskStep, { type: 'write' }>;

interface Inode {
  content: Buffer;
  synced: Buffer;
}

/**
 * Models a directory. It tracks both what the program sees in the files and what they could contain after a
 * power failure.
 */
export class DiskModel {
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  readonly #open = new Map<number, { readonly inode: Inode; readonly isDurable: boolean }>();

  constructor(image: Image = new Map()) {
    for (const [name, content] of image) this.#names.set(name, { content, synced: content });
    this.#durableNames = new Map(this.#names);
  }

  take(step: DiskStep): void {
    switch (step.type) {
      case 'open':
        this.#opened(step);
        return;
      case 'write':
        this.#write(step);
        return;
      case 'sync':
        this.#sync(step.file);
        return;
      case 'rename':
        this.#names.set(step.to, this.#names.get(step.from) as Inode);
        this.#names.delete(step.from);
        return;
      case 'remove':
        this.#names.delete(step.name);
        return;
      case 'syncDirectory':
        this.#durableNames = new Map(this.#names);
    }
  }

  /**
   * Returns the possible images after a process kill or power failure. Unsynced directory entries either all
   * survive or are all lost. The same is true of unsynced file contents.
   */
  images(): readonly Image[] {
    return [this.#names, this.#durableNames].flatMap((names) => [
      new Map([...names].map(([name, { content }]) => [name, content])),
      new Map([...names].map(([name, { synced }]) => [name, synced])),
    ]);
  }

  /**
   * Returns the image after a partial `write`. `reached` says whether the byte at an offset reached the disk.
   */
  torn({ file, bytes, position }: DiskWrite, reached: (place: number) => boolean): Image {
    const inode = this.#inodeOf(file);
    const begin = position ?? inode.content.length;
    const whole = written(inode.content, bytes, begin);
    let length = inode.content.length;
    for (let place = begin; place < begin + bytes.length; place += 1) {
      if (reached(place)) length = Math.max(length, place + 1);
      else whole[place] = inode.content[place] ?? 0;
    }
    const left = whole.subarray(0, length);
    return new Map([...this.#names].map(([name, each]) => [name, each === inode ? left : each.content]));
  }

  #opened({ file, name, truncates, isDurable }: Extract<DiskStep, { type: 'open' }>): void {
    const nothing = Buffer.alloc(0);
    const inode = this.#names.get(name) ?? { content: nothing, synced: nothing };
    if (truncates) inode.content = nothing;
    this.#names.set(name, inode);
    this.#open.set(file, { inode, isDurable });
  }

  #write({ file, bytes, position }: DiskWrite): void {
    const inode = this.#inodeOf(file);
    inode.content = written(inode.content, bytes, position);
    if (this.#open.get(file)?.isDurable) this.#sync(file);
  }

  #sync(file: number): void {
    const inode = this.#inodeOf(file);
    inode.synced = inode.content;
  }

  #inodeOf(file: number): Inode {
    return this.#open.get(file)?.inode as Inode;
  }
}

function written(content: Buffer, bytes: Buffer, position = content.length): Buffer {
  return Buffer.concat([content.subarray(0, position), bytes, content.subarray(position + bytes.length)]);
}

export function hashOf(image: Image): string {
  const hash = createHash('sha256');
  for (const [name, content] of [...image].sort()) hash.update(`${name} ${content.length} `).update(content);
  return hash.digest('hex');
}
