import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { buildProgram, type Patch } from '../../support/bundled.ts';

const HERE = fileURLToPath(new URL('.', import.meta.url));

/** Builds the chaos test programs, with `patches` applied to the nodes. */
export async function buildPrograms(
  directory: string,
  patches: readonly Patch[] = [],
): Promise<{ readonly driver: string; readonly member: string; readonly forger: string }> {
  const built = async (name: string, patches: readonly Patch[] = []): Promise<string> => {
    const program = join(directory, `${name}.mjs`);
    await buildProgram(join(HERE, `${name}.ts`), program, patches);
    return program;
  };
  const [driver, member, forger] = await Promise.all([
    built('chaos-run'),
    built('member', patches),
    built('forger'),
  ]);
  return { driver, member, forger };
}
