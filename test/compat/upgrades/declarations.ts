import { readFileSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import ts from 'typescript';

const printer = ts.createPrinter({ newLine: ts.NewLineKind.LineFeed });

/**
 * Lists the exports of each subpath of a built package, and then every declaration that they lead to. The
 * result leaves out file names and all comments except defaults, so that a move or a rewording changes nothing.
 */
export function describeDeclarations(folder: string): string {
  const root = realpathSync(folder);
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const entries = Object.entries<{ readonly default?: string }>(exports).map(
    ([subpath, target]) => [subpath, target.default?.replace(/js$/, 'd.ts')] as const,
  );
  const files = entries.flatMap(([, types]) => (types === undefined ? [] : join(root, types)));
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, types: [] });
  const checker = program.getTypeChecker();
  const reached = new Set<ts.Node>();

  const targetOf = (symbol: ts.Symbol): ts.Symbol =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;

  function reach(symbol: ts.Symbol): void {
    for (const declaration of targetOf(symbol).declarations ?? []) {
      const node = ts.isVariableDeclaration(declaration) ? declaration.parent.parent : declaration;
      const isTopLevel = node.parent !== undefined && ts.isSourceFile(node.parent);
      const isOwn = resolve(node.getSourceFile().fileName).startsWith(join(root, 'dist'));
      if (!isTopLevel || !isOwn || reached.has(node)) continue;
      reached.add(node);
      reachNamesIn(node);
    }
  }

  function reachNamesIn(node: ts.Node): void {
    const symbol = ts.isIdentifier(node) ? checker.getSymbolAtLocation(node) : undefined;
    if (symbol !== undefined) reach(symbol);
    node.forEachChild(reachNamesIn);
  }

  const subpaths = entries.map(([subpath, types]) => {
    const source = types === undefined ? undefined : program.getSourceFile(join(root, types));
    const symbols = source ? checker.getExportsOfModule(checker.getSymbolAtLocation(source)!) : [];
    symbols.forEach(reach);
    const names = symbols.map((symbol) => {
      const isTypeOnly = symbol.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration);
      const isValue = !isTypeOnly && targetOf(symbol).flags & ts.SymbolFlags.Value;
      return `\n  ${isValue ? '' : 'type '}${symbol.name}`;
    });
    return `raftbeat${subpath.slice(1)}${names.sort().join('')}`;
  });
  return `${[...subpaths, ...[...reached].map(print).sort()].join('\n\n')}\n`;
}

function print(node: ts.Node): string {
  return printer
    .printNode(ts.EmitHint.Unspecified, node, node.getSourceFile())
    .replace(/^( *)\/\*\*[\s\S]*?\*\/\n/gm, (comment, indent) => {
      const value = /@default (.+?)(?: \*\/)?$/m.exec(comment)?.[1];
      return value === undefined ? '' : `${indent}/** @default ${value} */\n`;
    })
    .replace(/^ *#private;\n|^(export )?(declare )?/gm, '');
}
