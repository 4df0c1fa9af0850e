import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { promisify } from 'node:util';

const execute = promisify(execFile);

export class CommandError extends Error {}

/** Runs a program. Throws a `CommandError` with its output if it fails. */
export async function run(program: string, ...args: readonly string[]): Promise<string> {
  const { stdout } = await execute(program, args).catch((cause) => {
    throw new CommandError(cause.message, { cause });
  });
  return stdout;
}

/** Runs a program with `input` on stdin. Throws a `CommandError` if it fails. */
export async function feed(input: string, program: string, ...args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ['pipe', 'ignore', 'inherit'] });
  child.stdin.end(input);
  const [code] = await once(child, 'exit');
  if (code !== 0) throw new CommandError(`${program} ${args.join(' ')} exited with ${code}; input: ${input}`);
}
