import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { freeAddresses } from '../../support/ports.ts';
import { type Run, runExample, until } from '../../support/runs.ts';

export interface Instance {
  readonly ip: string;
  /** The URL of the application's HTTP server. */
  readonly url: string;
  readonly directory: string;
  readonly run: Run;
}

/** Starts instances of an example that uses `fromEnv`, for the duration of the test. */
export async function startInstances(example: string, count: number, env = {}): Promise<Instance[]> {
  const addresses = await freeAddresses(2 * count);
  const members = addresses.splice(count);
  return members.map((ip, at) => {
    const url = `http://${addresses[at]}`;
    const directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
    const run = runExample(example, [], {
      PORT: new URL(url).port,
      RAFTBEAT_MEMBERS: members.join(),
      RAFTBEAT_ADDRESS: ip,
      RAFTBEAT_DATA_DIR: directory,
      ...env,
    });
    onTestFinished(async () => {
      await run[Symbol.asyncDispose]();
      rmSync(directory, { recursive: true, force: true });
    });
    return { ip, url, directory, run };
  });
}

/** Waits until an instance prints output that matches the pattern, and returns that instance. */
export function instanceThatPrints(instances: readonly Instance[], pattern: RegExp): Promise<Instance> {
  return until(
    () => instances.find(({ run }) => pattern.test(run.output)) ?? null,
    () => `${pattern} in\n${instances.map(({ run }) => run.output).join('---\n')}`,
  );
}
