import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { isInstalled } from '../../support/debian.ts';

const RULES = fileURLToPath(new URL('../../../examples/deployment/alerts.yaml', import.meta.url));
const CASES = fileURLToPath(new URL('alerts.yaml', import.meta.url));

test.skipIf(!(await isInstalled('promtool', 'prometheus')))(
  'the alert rules pass their promtool tests',
  async () => {
    const { stdout } = await promisify(execFile)('promtool', ['check', 'rules', RULES]);
    expect(stdout).toContain('SUCCESS');
    await promisify(execFile)('promtool', ['test', 'rules', CASES]);
  },
);
