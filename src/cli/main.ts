#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { textOf } from '../core/errors.ts';
import { errorField } from '../runtime/errors.ts';
import { sanitize } from '../runtime/reporting/printable.ts';
import { redactUrl } from './address.ts';
import { type Command, isUsageError, usageError } from './command.ts';
import { demo } from './demo.ts';
import { members } from './members.ts';
import { recover } from './recover.ts';
import { resign } from './resign.ts';
import { schedules } from './schedules.ts';
import { state } from './state.ts';
import { witness } from './witness.ts';

const COMMANDS: Readonly<Record<string, Command>> = {
  demo,
  state,
  schedules,
  resign,
  members,
  recover,
  witness,
};

const HELP = `raftbeat: leader election inside Node services

${Object.values(COMMANDS)
  .map(({ usage, summary }) => `  raftbeat ${usage}\n      ${summary}\n`)
  .join('')}
  raftbeat COMMAND --help    the options and exit codes of a command
  raftbeat --version
`;

async function main([name = '', ...args]: readonly string[]): Promise<number> {
  if (isHelp(name)) return print(HELP);
  if (name === '--version') return print(`${version()}\n`);
  const command = Object.hasOwn(COMMANDS, name) ? COMMANDS[name] : undefined;
  if (command === undefined)
    throw usageError(name === '' ? 'expected a command' : `unknown command '${redactUrl(name)}'`);
  const { usage, summary, details } = command;
  if (args.some(isHelp)) return print(`raftbeat ${usage}\n\n${summary}\n\n${details}\n`);
  return command.run(args);
}

function isHelp(argument: string): boolean {
  return argument === '--help' || argument === '-h';
}

function print(text: string): number {
  process.stdout.write(text);
  return 0;
}

function version(): string {
  return JSON.parse(readFileSync(new URL('../../package.json', import.meta.url), 'utf8')).version;
}

function reportFailure(error: unknown): number {
  const message = errorField(error, 'message') ?? textOf(error);
  const hint = isUsageError(error) ? '\nSee raftbeat --help.' : '';
  console.error(`raftbeat: ${sanitize(message)}${hint}`);
  return isUsageError(error) ? 2 : 1;
}

// Exit quietly if the reader closes the pipe, as `head` does.
process.stdout.on('error', () => process.exit(1));
process.exitCode = await main(process.argv.slice(2)).catch(reportFailure);
