// NestJS has no API for ordering lifecycle hooks. It sorts modules by `distance`, which has a public setter
// but is not documented, and caches the order when it calls the first hook.
//
//   hook                      Nest 9 and 10     Nest 11 and 12
//   onApplicationBootstrap    farthest first    farthest first
//   onModuleDestroy           farthest first    nearest first

/** The part of Nest's internal `Module` class that is used here. */
interface ModuleRecord {
  readonly metatype: unknown;
  distance: number;
}

/**
 * Moves three module classes to the ends of the hook order. `nearest` is then bootstrapped last, and either it
 * or `farthest` is destroyed first. Call this from a constructor, which runs before any hook.
 *
 * `nearest` must not be global, and must export nothing. From 12.8 on, Nest bootstraps global modules and their
 * dependencies first, whatever their distance.
 */
export function placeAtBothEnds(
  modules: Iterable<ModuleRecord>,
  [nearest, secondNearest]: readonly [unknown, unknown],
  farthest: unknown,
): void {
  for (const module of modules) {
    if (module.metatype === nearest) module.distance = -2;
    if (module.metatype === secondNearest) module.distance = -1;
    if (module.metatype === farthest) module.distance = Number.MAX_VALUE;
  }
}
