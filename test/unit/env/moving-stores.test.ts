// pm2's workers share one directory, so moving its files while any of them runs corrupts the stores.
import { expect, test } from 'vitest';
import { dataDirectoryWarnings, defaultDirectoryWarning } from '../../../src/env/mistakes.js';
import { ignoredVariables } from '../../../src/env/variables.js';

test.each([
  ['the default directory', [defaultDirectoryWarning('.raftbeat')]],
  ['a misread directory', dataDirectoryWarnings('$HOME/data')],
  ['a directory that next build erases', dataDirectoryWarnings('.next/data')],
  ['a hidden variable', ignoredVariables({ '\uFEFFRAFTBEAT_DATA_DIR': '/data' })],
])('the warning about %s says to stop every node before the move', (_, warnings) => {
  expect(warnings.map(({ message }) => message)).toEqual([
    expect.stringMatching(/stop every node that uses [\w ]*directory,( and)? move /i),
  ]);
});
