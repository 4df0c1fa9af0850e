// Turns each kind of logger that the `logger` option accepts into a `Logger`.
import type { LogFields, Logger, MessageLogger } from './logger.ts';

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

/** Adapts winston, which has the methods of a `Logger` but expects the message first. */
export function withFieldsFirst(logger: Logger): Logger {
  if (!isWinston(logger)) return logger;
  const at = (level: Level): Logger[Level] => winstonMethod(logger, level);
  return { info: at('info'), warn: at('warn'), error: at('error') };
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
