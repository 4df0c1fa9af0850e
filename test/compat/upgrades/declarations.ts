// Reads the published declarations of two versions of the package, and lists the changes that break programs.
import { readFileSync, realpathSync } from 'node:fs';
import { join, resolve } from 'node:path';
import ts from 'typescript';
import { gains, isInternal, TypeComparison } from './type-comparison.js';

/** Returns the breaking changes between the built packages in two folders, one line for each. */
export function breakingChanges(oldFolder: string, newFolder: string): readonly string[] {
  const [oldRoot, newRoot] = [realpathSync(oldFolder), realpathSync(newFolder)];
  const [oldEntries, newEntries] = [entriesOf(oldRoot), entriesOf(newRoot)];
  // In a single program, both versions share the types of Node and of the dependencies.
  const program = ts.createProgram([...oldEntries.values(), ...newEntries.values()], {
    target: ts.ScriptTarget.ES2023,
    module: ts.ModuleKind.NodeNext,
    types: ['node'],
    strict: true,
    exactOptionalPropertyTypes: true,
  });
  const checker = program.getTypeChecker();
  const comparison = new TypeComparison(checker, ({ fileName }) =>
    [oldRoot, newRoot].some((root) => resolve(fileName).startsWith(join(root, 'dist'))),
  );

  const newSubpaths = subpathsOf(newRoot);
  const breaks = Object.keys(subpathsOf(oldRoot))
    .filter((subpath) => !(subpath in newSubpaths))
    .map((subpath) => `${subpath}: is no longer exported`);
  const types: { name: string; before: ts.Type; after: ts.Type }[] = [];
  for (const [subpath, oldFile] of oldEntries) {
    const newFile = newEntries.get(subpath);
    const current = newFile === undefined ? undefined : exportsOf(program, newFile);
    for (const [name, { symbol: before, kinds }] of exportsOf(program, oldFile)) {
      const { symbol: after, kinds: newKinds = 0 } = current?.get(name) ?? {};
      const keeps = (kind: ts.SymbolFlags) => !(kinds & kind) || Boolean(newKinds & kind);
      if (after === undefined || !keeps(ts.SymbolFlags.Value) || !keeps(ts.SymbolFlags.Type)) {
        breaks.push(`${name}: is no longer exported from ${subpath}`);
        continue;
      }
      if (gains(before, after, ts.ModifierFlags.Abstract)) breaks.push(`${name}: is now abstract`);
      if (typeArgumentCount(after) > typeArgumentCount(before))
        breaks.push(`${name}: requires more type arguments`);
      if (before.flags & ts.SymbolFlags.Value)
        breaks.push(
          ...comparison.compare(
            checker.getTypeOfSymbol(before),
            checker.getTypeOfSymbol(after),
            'output',
            name,
          ),
        );
      if (before.flags & ts.SymbolFlags.Type)
        types.push({
          name,
          before: checker.getDeclaredTypeOfSymbol(before),
          after: checker.getDeclaredTypeOfSymbol(after),
        });
    }
  }
  // Functions and classes have shown the direction of most types. Of the rest, users write only event listeners.
  for (const { name, before, after } of types.filter(({ before }) => !comparison.hasCompared(before)))
    breaks.push(...comparison.compare(before, after, name.endsWith('Events') ? 'input' : 'output', name));
  return [...new Set(breaks)].sort();
}

function subpathsOf(root: string): Readonly<Record<string, { readonly types?: string }>> {
  return JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')).exports;
}

/** Maps each subpath to its declaration file. */
function entriesOf(root: string): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(subpathsOf(root)).flatMap(([subpath, { types }]) =>
      types === undefined ? [] : [[subpath, join(root, types)]],
    ),
  );
}

interface Export {
  readonly symbol: ts.Symbol;
  /** Whether it can be imported as a value, as a type or as both. `export type` hides the value. */
  readonly kinds: ts.SymbolFlags;
}

function exportsOf(program: ts.Program, file: string): ReadonlyMap<string, Export> {
  const checker = program.getTypeChecker();
  const source = program.getSourceFile(file);
  const module = source && checker.getSymbolAtLocation(source);
  if (module === undefined) throw new Error(`${file} is missing or exports nothing`);
  const symbols = new Map<string, Export>();
  for (const exported of checker.getExportsOfModule(module)) {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const isTypeOnly = exported.declarations?.some(ts.isTypeOnlyImportOrExportDeclaration) === true;
    const kinds = isTypeOnly ? symbol.flags & ~ts.SymbolFlags.Value : symbol.flags;
    if (!isInternal(symbol)) symbols.set(exported.name, { symbol, kinds });
  }
  return symbols;
}

/** Counts the type parameters of a class, interface or type alias that have no default. */
function typeArgumentCount({ declarations = [] }: ts.Symbol): number {
  const node = declarations.find(
    (each) =>
      ts.isClassDeclaration(each) || ts.isInterfaceDeclaration(each) || ts.isTypeAliasDeclaration(each),
  );
  return node?.typeParameters?.filter((parameter) => parameter.default === undefined).length ?? 0;
}
