type Class<Options, Made> = new (options: Options) => Made;

/** Returns a constructor that instantiates the next class in `versions` on each call, round-robin. */
export function inTurn<Options, Made>(...versions: readonly Class<Options, Made>[]): Class<Options, Made> {
  let made = 0;
  return function Mixed(options: Options): Made {
    const Version = versions[made++ % versions.length] as Class<Options, Made>;
    return new Version(options);
  } as unknown as Class<Options, Made>;
}
