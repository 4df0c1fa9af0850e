import { CheckStatus } from '@stryker-mutator/api/check';
import { declareClassPlugin, PluginKind } from '@stryker-mutator/api/plugin';
import ts from 'typescript';

/**
 * Finds the mutants that fail type checking. Mutants are checked in batches, with at most one mutant per
 * function or class member, so an error's position identifies the mutant.
 */
class Types {
  #names;
  #options;
  #host;
  #program;
  /** Mutated source text by file name. */
  #mutated = new Map();
  #parsed = new Map();

  init() {
    const config = ts.getParsedCommandLineOfConfigFile('src/tsconfig.json', {}, ts.sys);
    this.#names = config.fileNames;
    this.#options = { ...config.options, noUnusedLocals: false, noUnusedParameters: false };
    this.#host = ts.createIncrementalCompilerHost(this.#options);
    const { readFile, getSourceFile } = this.#host;
    this.#host.readFile = (name) => this.#mutated.get(name) ?? readFile(name);
    this.#host.getSourceFile = (name, ...options) => {
      if (this.#mutated.has(name)) return getSourceFile(name, ...options);
      if (!this.#parsed.has(name)) this.#parsed.set(name, getSourceFile(name, ...options));
      return this.#parsed.get(name);
    };
    const errors = this.#errorsWith([]);
    if (errors.length > 0) throw new Error(ts.formatDiagnostics(errors, this.#host));
  }

  group(mutants) {
    return [mutants.map(({ id }) => id)];
  }

  check(mutants) {
    const results = Object.fromEntries(mutants.map(({ id }) => [id, { status: CheckStatus.Passed }]));
    const waiting = new Map();
    for (const mutant of mutants) {
      const file = this.#parsed.get(mutant.fileName);
      const place = placeIn(file, positionIn(file, mutant.location.start));
      waiting.set(place, [...(waiting.get(place) ?? []), mutant]);
    }
    for (let turn = 0; ; turn++) {
      const batch = [...waiting].flatMap(([place, all]) => (turn < all.length ? [[place, all[turn]]] : []));
      if (batch.length === 0) return results;
      for (const { id } of this.#refusedOf(batch)) results[id] = REFUSED;
    }
  }

  /** Returns the mutants in `batch` that fail type checking. */
  #refusedOf(batch) {
    const errors = this.#errorsWith(batch.map(([, mutant]) => mutant));
    const places = new Set(errors.map(({ file, start }) => placeIn(file, start)));
    const refused = batch.filter(([place]) => places.has(place));
    const others = batch.filter(([place]) => !places.has(place));
    const found = refused.map(([, mutant]) => mutant);
    if (refused.length === places.size) return found;
    // An error appeared outside the mutated code, so bisect the batch to find the mutant that caused the
    // error.
    if (batch.length === 1) return [batch[0][1]];
    if (refused.length > 0) return [...found, ...this.#refusedOf(others)];
    const half = batch.length >> 1;
    return [...this.#refusedOf(batch.slice(0, half)), ...this.#refusedOf(batch.slice(half))];
  }

  #errorsWith(mutants) {
    this.#mutated.clear();
    for (const { fileName, location, replacement } of mutants.toSorted(lastFirst)) {
      const file = this.#parsed.get(fileName);
      const text = this.#mutated.get(fileName) ?? file.text;
      const [start, end] = [location.start, location.end].map((at) => positionIn(file, at));
      this.#mutated.set(fileName, `${text.slice(0, start)}${replacement}${text.slice(end)}`);
    }
    this.#program = ts.createSemanticDiagnosticsBuilderProgram(
      this.#names,
      this.#options,
      this.#host,
      this.#program,
    );
    return this.#program.getSemanticDiagnostics();
  }
}

const REFUSED = { status: CheckStatus.CompileError, reason: 'fails type checking' };

const lastFirst = (a, b) =>
  b.location.start.line - a.location.start.line || b.location.start.column - a.location.start.column;

const positionIn = (file, { line, column }) => file.getPositionOfLineAndCharacter(line, column);

/**
 * Identifies a position by the indexes of its statement and class member, because mutants never change those
 * indexes. Fields count as part of the constructor, because the constructor must initialize them.
 */
function placeIn(file, position) {
  const isHere = ({ end }) => position < end;
  const statement = file.statements.findIndex(isHere);
  const { members = [] } = file.statements[statement] ?? {};
  const member = members.findIndex(isHere);
  const isBody = members[member]?.body !== undefined && !ts.isConstructorDeclaration(members[member]);
  return `${file.fileName} ${statement} ${isBody ? member : ''}`;
}

export const strykerPlugins = [declareClassPlugin(PluginKind.Checker, 'types', Types)];
