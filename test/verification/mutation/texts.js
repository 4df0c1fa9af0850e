import { declareValuePlugin, PluginKind } from '@stryker-mutator/api/plugin';

/** Functions that take a human-readable message. */
const TELLS = new Set([
  'RaftError',
  'SyntaxError',
  'refusal',
  'reported',
  'badTarget',
  'assert',
  'debug',
  'invalid',
  'check',
  'checkOption',
  'warn',
  'createDebug',
  'Fields',
]);

/**
 * The error messages that are not excluded from mutation. Their wording is part of the Nacos protocol, so
 * they are mutated like any other code.
 */
const FIXED = [
  'can not find peer: ',
  'invalid state from master, state: ',
  'out of date beat, beat-from-term: ',
  ', beat-to-term: ',
];

const REASON = 'a human-readable message that may be reworded';

/**
 * Excludes error, assertion and log messages from mutation, because tests should not depend on their wording.
 */
const texts = {
  shouldIgnore({ node, parent }) {
    if (node.type === 'FunctionDeclaration' && node.id.name.endsWith('Text')) return REASON;
    const isText = node.type === 'TemplateLiteral' || node.type === 'StringLiteral';
    if (!isText || isFixed(node)) return undefined;
    return isMessage(node, parent) ? REASON : undefined;
  },
};

function isMessage(node, parent) {
  if (parent?.type === 'VariableDeclarator') return ['message', 'expected', 'cause'].includes(parent.id.name);
  if (parent?.type === 'ObjectProperty') return parent.key.name === 'message';
  if (parent?.type !== 'NewExpression' && parent?.type !== 'CallExpression') return false;
  const isCode =
    parent.arguments.indexOf(node) === 0 &&
    !['debug', 'createDebug', 'badTarget', 'SyntaxError'].includes(nameOf(parent.callee));
  return !isCode && TELLS.has(nameOf(parent.callee));
}

function nameOf(callee) {
  const { property = callee } = callee;
  return property.type === 'PrivateName' ? property.id.name : property.name;
}

function isFixed(node) {
  const parts = node.type === 'StringLiteral' ? [node.value] : node.quasis.map(({ value }) => value.cooked);
  return parts.some((part) => FIXED.includes(part));
}

export const strykerPlugins = [declareValuePlugin(PluginKind.Ignore, 'texts', texts)];
