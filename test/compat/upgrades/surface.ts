import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';

/**
 * A package's public API, as one string per name, such as `./http HttpTransport.start` or
 * `. RaftErrorCode 'BUSY'`.
 */
export interface Surface {
  readonly names: ReadonlySet<string>;
  /** The required members of the options types and of the interfaces that users implement. */
  readonly required: ReadonlySet<string>;
}

/**
 * Matches the types that users implement or pass as options. Adding a required field to such a type would
 * break their code.
 */
const WRITTEN_BY_USERS = /Options$|^(Transport|RaftStore|GroupStore|Member)$/;

/** Reads the declarations of the package in the folder `root`. */
export function surfaceOf(root: string): Surface {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as {
    readonly exports: Readonly<Record<string, { readonly types?: string }>>;
  };
  const entries = Object.entries(exports).flatMap(([subpath, { types }]) =>
    types === undefined ? [] : [{ subpath, file: join(root, types) }],
  );
  const program = ts.createProgram(
    entries.map(({ file }) => file),
    { target: ts.ScriptTarget.ES2023, module: ts.ModuleKind.NodeNext, strict: true, types: ['node'] },
  );
  const checker = program.getTypeChecker();
  const names = new Set<string>();
  const required = new Set<string>();

  const addMembers = (of: string, type: ts.Type, isWritten: boolean): void => {
    for (const member of checker.getPropertiesOfType(type)) {
      if (isHidden(member)) continue;
      names.add(`${of}.${member.name}`);
      if (isWritten && (member.flags & ts.SymbolFlags.Optional) === 0) required.add(`${of}.${member.name}`);
    }
  };
  const isHidden = (member: ts.Symbol): boolean => {
    const declarations = member.declarations ?? [];
    const isOurs = declarations.some((it) => !it.getSourceFile().fileName.includes('/typescript/lib/'));
    return (
      !isOurs ||
      // The compiler gives symbol keys and private fields internal names that start with two underscores.
      member.name.startsWith('__') ||
      member.getJsDocTags(checker).some(({ name }) => name === 'internal')
    );
  };

  for (const { subpath, file } of entries) {
    const source = program.getSourceFile(file);
    const module = source && checker.getSymbolAtLocation(source);
    if (module === undefined) throw new Error(`${file} exports nothing`);
    for (const exported of checker.getExportsOfModule(module)) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      const name = `${subpath} ${exported.name}`;
      names.add(name);
      if (symbol.flags & ts.SymbolFlags.Class)
        addMembers(`${name} (static)`, checker.getTypeOfSymbol(symbol), false);
      if ((symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias)) === 0)
        continue;
      const type = checker.getDeclaredTypeOfSymbol(symbol);
      if (!type.isUnion()) addMembers(name, type, WRITTEN_BY_USERS.test(exported.name));
      else for (const one of type.types) if (one.isStringLiteral()) names.add(`${name} '${one.value}'`);
    }
  }
  return { names, required };
}
