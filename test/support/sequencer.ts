import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** These files take minutes. In a fresh clone, Vitest can only guess durations from file sizes. */
const LONG = /\/(records|frameworks|browser|operations|install)\//;

/** Starts the long test files first, so that a run does not end with one busy worker. */
export class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isLong = ({ project, moduleId }: TestSpecification) =>
      project.name === 'slow' && LONG.test(moduleId);
    return (await super.sort(files)).toSorted((a, b) => Number(isLong(b)) - Number(isLong(a)));
  }
}
