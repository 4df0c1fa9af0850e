/** What a shared server remembers of a stopped transport. It must not refer to the transport or its node. */
export interface StoppedPath {
  readonly tookUpgrades: boolean;
}

/** The paths at which transports have stopped. The cost of a lookup does not depend on their number. */
export class StoppedPaths {
  readonly #paths = new Map<string, StoppedPath>();
  /** Limits the work for a URL with thousands of segments. */
  #maxLength = 0;

  add(path: string, stopped: StoppedPath): void {
    this.#paths.set(path, stopped);
    this.#maxLength = Math.max(this.#maxLength, path.length);
  }

  /** Returns the entry for the longest path that is `pathname` or one of its parents. */
  find(pathname: string): StoppedPath | undefined {
    const text = `${pathname}/`;
    for (let end = text.lastIndexOf('/', this.#maxLength); end > 0; end = text.lastIndexOf('/', end - 1)) {
      const stopped = this.#paths.get(text.slice(0, end));
      if (stopped !== undefined) return stopped;
    }
    return undefined;
  }
}
