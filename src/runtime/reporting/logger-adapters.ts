// Turns each kind of logger that the `logger` option accepts into a `Logger`.
import type { LogFields, Logger, MessageLogger } from './logger.js';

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

/** Adapts a logger that has the methods of a `Logger`, but may expect the message as its first argument. */
export function inEitherOrder(logger: Logger): Logger {
  const at = isWinston(logger) ? winstonMethod.bind(null, logger) : fieldsFirstMethod.bind(null, logger);
  return { info: at('info'), warn: at('warn'), error: at('error') };
}

/**
 * tslog takes the fields first, and would print the hidden methods of `fieldsFirstMethod` in every entry. A method
 * that a subclass or a proxy has replaced is not tslog's, and may expect the message first.
 */
function isTslogMethod(logger: Logger, level: Level): boolean {
  // A mock that is a proxy may have every property, as a function.
  const isTslog = 'attachTransport' in logger && 'settings' in logger && typeof logger.settings === 'object';
  return isTslog && logger[level] === baseMethod(logger, level);
}

/** Returns the method of the most basic class that defines it. */
function baseMethod(logger: Logger, level: Level): unknown {
  const parent: Logger | null = Object.getPrototypeOf(logger);
  return parent?.[level] ? baseMethod(parent, level) : logger[level];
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

/**
 * A logger that expects the message first converts the fields to a string or to JSON, so both conversions
 * include the message. They are not enumerable, which hides them from pino and `console`.
 *
 * A logger that masks secrets may copy these methods along with the fields. On such a copy, they must not
 * bring back the unmasked message or fields.
 */
function fieldsFirstMethod(logger: Logger, level: Level): Logger[Level] {
  return (fields, message) => {
    const entry = { ...fields };
    if (isTslogMethod(logger, level)) return logger[level](entry, message);
    // A call without an object has no receiver, or `globalThis` in a bundle that is not in strict mode.
    const isCopy = (receiver: object | undefined): receiver is object =>
      receiver !== entry && receiver !== undefined && receiver !== globalThis;
    function asString(this: object | undefined): string {
      return isCopy(this) ? Object.prototype.toString.call(this) : lineOf(entry, message);
    }
    function asJson(this: object | undefined): object {
      return isCopy(this) ? withoutMethods(this) : { message, ...entry };
    }
    Object.defineProperties(entry, {
      toString: { value: asString, writable: true, configurable: true },
      toJSON: { value: asJson, writable: true, configurable: true },
    });
    return logger[level](entry, message);
  };
}

/** If the result still had `toJSON`, a serializer that converts each result again would never finish. */
function withoutMethods(copy: object): object {
  return Object.fromEntries(Object.entries({ ...copy }).filter(([, value]) => typeof value !== 'function'));
}

function lineOf({ code }: LogFields, message: string): string {
  return code ? `${message} (${code})` : message;
}
