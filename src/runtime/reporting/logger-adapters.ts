// Turns each kind of logger that the `logger` option accepts into a `Logger`.
import { print } from '../process/print.ts';
import type { LogFields, Logger, MessageLogger } from './logger.ts';
import { printable } from './printable.ts';

type Level = keyof Logger;
type Winston = Record<Level, (messageOrEntry: string | object, fields?: LogFields) => unknown>;

/**
 * Adapts a `MessageLogger`. The structured fields are dropped, because NestJS would print them as a second
 * log entry.
 */
export function withFields(logger: MessageLogger): Logger {
  return {
    info: (fields, message) => logger.log(lineOf(fields, message)),
    warn: (fields, message) => logger.warn(lineOf(fields, message)),
    error: (fields, message) => logger.error(lineOf(fields, message), fields.stack),
  };
}

/** Adapts winston and `console`, which have the methods of a `Logger` but expect the message first. */
export function withFieldsFirst(logger: Logger): Logger {
  if (isWinston(logger)) return loggerOf((level) => winstonMethod(logger, level));
  if (isConsole(logger))
    return loggerOf((level) => (fields, message) => print(consoleEntryOf(fields, message), level, logger));
  return logger;
}

function loggerOf(methodAt: (level: Level) => Logger[Level]): Logger {
  return { info: methodAt('info'), warn: methodAt('warn'), error: methodAt('error') };
}

/** Recognizes the global console, and any other instance of Node's `Console`. */
function isConsole(logger: object): logger is Console {
  return logger === console || Object.prototype.toString.call(logger) === '[object console]';
}

/** Returns the message and the fields that it lacks on one line, followed by any stack trace. */
function consoleEntryOf({ node, group, term, code, stack }: LogFields, message: string): string {
  const pairs = Object.entries({ node, group, term, code })
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${value}`);
  const line = printable(`${message} (${pairs.join(', ')})`);
  return stack === undefined ? line : line + printable(`\n${stack}`);
}

/** Recognizes a winston logger, its children and the module itself. consola has `add` and `remove` too. */
function isWinston(logger: object): logger is Winston {
  if (!('add' in logger && 'remove' in logger && 'transports' in logger)) return false;
  // A mock that is a proxy may have every property, as a function.
  return typeof logger.transports === 'object';
}

function winstonMethod(logger: Winston, level: Level): Logger[Level] {
  // winston treats `%d` in a message as a placeholder, and would consume the fields as its value.
  return (fields, message) =>
    message.includes('%') ? logger[level]({ ...fields, message }) : logger[level](message, fields);
}

function lineOf({ code }: LogFields, message: string): string {
  return code ? `${message} (${code})` : message;
}
