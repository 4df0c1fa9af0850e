// A test that this machine cannot run prints a notice, which `npm run verify` and `.ci/run` repeat in their
// summaries. The notices bypass `console`, because Vitest hides the console output of tests that pass.

/**
 * Reports tests that are skipped because a program or a permission is missing.
 *
 * @throws Error if `FAIL_ON_SKIP` is set, as it is in the Linux workflows
 */
export function reportSkip(what: string): void {
  if (process.env['FAIL_ON_SKIP']) throw new Error(`FAIL_ON_SKIP forbids skipping ${what}`);
  reportToleratedSkip(what);
}

/** Reports skipped tests that even a release may leave out. List each of them in `test/README.md`. */
export function reportToleratedSkip(what: string): void {
  process.stderr.write(`skipped: ${what}\n`);
}
