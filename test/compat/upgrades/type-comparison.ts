// Compares an old type with a new one, member by member. Assignability alone would not do: two copies of a class
// with private fields never match, and a removed option or a narrower parameter of a method would pass.
import ts from 'typescript';

/**
 * Who supplies a value. An input comes from the user, so its type may only accept more. An output comes from
 * raftbeat, so its type may only promise more. A function's parameters have the opposite direction.
 */
export type Direction = 'input' | 'output';

type Breaks = readonly string[];

export class TypeComparison {
  readonly #checker: ts.TypeChecker;
  readonly #isOwnFile: (file: ts.SourceFile) => boolean;
  /** The results by old type, and then by new type. */
  readonly #results = new Map<ts.Type, Map<ts.Type, Partial<Record<Direction, Breaks>>>>();

  /** @param isOwnFile whether a file belongs to either version, and not to a dependency */
  constructor(checker: ts.TypeChecker, isOwnFile: (file: ts.SourceFile) => boolean) {
    this.#checker = checker;
    this.#isOwnFile = isOwnFile;
  }

  hasCompared(before: ts.Type): boolean {
    return this.#results.has(before);
  }

  /** Returns the breaking changes. Each starts with the nearest named type, or else with `path`. */
  compare(before: ts.Type, after: ts.Type, direction: Direction, path: string): Breaks {
    if (before === after) return [];
    const symbol = before.aliasSymbol ?? before.getSymbol();
    const isOwn = this.#isOwn(symbol);
    // An intersection may have no symbol, but can be recursive through a method that returns `this`.
    if (!isOwn && !before.isIntersection()) return this.#compareByKind(before, after, direction, path);

    const byNewType = this.#results.get(before) ?? new Map();
    const results = byNewType.get(after) ?? {};
    this.#results.set(before, byNewType.set(after, results));
    if (results[direction] === undefined) {
      // A recursive type finds this entry, which ends the recursion.
      results[direction] = [];
      const isNamed =
        isOwn && symbol.flags & (ts.SymbolFlags.Class | ts.SymbolFlags.Interface | ts.SymbolFlags.TypeAlias);
      results[direction] = [
        ...new Set(this.#compareByKind(before, after, direction, isNamed ? symbol.name : path)),
      ];
    }
    return results[direction];
  }

  #compareByKind(before: ts.Type, after: ts.Type, direction: Direction, path: string): Breaks {
    const checker = this.#checker;
    const [given, expected] = direction === 'input' ? [before, after] : [after, before];
    const changed = () => [`${path}: was ${this.#show(before)}, is now ${this.#show(after)}`];

    if (expected.flags & (ts.TypeFlags.Any | ts.TypeFlags.Unknown | ts.TypeFlags.Void)) return [];
    if ((before.flags | after.flags) & ts.TypeFlags.Instantiable) {
      // A type parameter stands for its default or its constraint. Types that are computed from one are skipped.
      const [was, now] = [this.#concrete(before), this.#concrete(after)];
      return (was.flags | now.flags) & ts.TypeFlags.Instantiable
        ? []
        : this.compare(was, now, direction, path);
    }
    if (before.isUnion() || after.isUnion()) return this.#compareUnions(before, after, direction, path);
    if (this.#hasOwnMembers(before) && this.#hasOwnMembers(after))
      return this.#compareObjects(before, after, direction, path);
    if (isReference(before) && isReference(after)) {
      const widensArray = checker.isArrayType(given) && expected.getSymbol()?.name === 'ReadonlyArray';
      if (before.target !== after.target && !widensArray) return this.#fits(given, expected) ? [] : changed();
      const newArguments = checker.getTypeArguments(after);
      return checker
        .getTypeArguments(before)
        .flatMap((type, at) => this.compare(type, newArguments[at] ?? type, direction, path));
    }
    return this.#fits(given, expected) ? [] : changed();
  }

  #compareUnions(before: ts.Type, after: ts.Type, direction: Direction, path: string): Breaks {
    const [oldParts, newParts] = [partsOf(before), partsOf(after)];
    const corresponds = (was: ts.Type, now: ts.Type): boolean => {
      if (this.#hasOwnMembers(was) && this.#hasOwnMembers(now)) return this.#haveSameTags(was, now);
      if (isReference(was) && isReference(now)) return true;
      return this.compare(was, now, direction, path).length === 0;
    };

    const lost = oldParts.flatMap((part) => {
      const candidates = newParts.filter((candidate) => corresponds(part, candidate));
      // Programs compare outputs with string literals and narrow them to objects, so those must remain too.
      const mayGo = direction === 'output' && !part.isStringLiteral() && !isObject(part);
      const results = candidates.map((candidate) => this.compare(part, candidate, direction, path));
      return shortest(results) ?? (mayGo ? [] : [`${path}: no longer includes ${this.#show(part)}`]);
    });
    if (direction === 'input') return lost;

    // A list of codes or of message types may grow. A new `null`, for example, is a break.
    const extendsList = (part: ts.Type): boolean =>
      part.isStringLiteral()
        ? oldParts.some((old) => old.isStringLiteral())
        : isObject(part) && oldParts.filter(isObject).length > 1;
    const added = newParts.filter(
      (part) => !extendsList(part) && !oldParts.some((old) => corresponds(old, part)),
    );
    return [...lost, ...added.map((part) => `${path}: can now be ${this.#show(part)}`)];
  }

  /** Whether no literal field, such as `type: 'vote'`, tells two members of a union apart. */
  #haveSameTags(before: ts.Type, after: ts.Type): boolean {
    const newMembers = this.#membersOf(after);
    return [...this.#membersOf(before)].every(([name, member]) => {
      const [tag, other] = [this.#checker.getTypeOfSymbol(member), newMembers.get(name)];
      return (
        !tag.isStringLiteral() ||
        (other !== undefined && this.#fits(tag, this.#checker.getTypeOfSymbol(other)))
      );
    });
  }

  #compareObjects(before: ts.Type, after: ts.Type, usedAs: Direction, path: string): Breaks {
    // Users pass instances of our classes, but do not implement them.
    const direction = isClass(after) ? 'output' : usedAs;
    const [oldMembers, newMembers] = [this.#membersOf(before), this.#membersOf(after)];
    const breaks: string[] = [];
    // A parameter that took one of our classes may take an interface with some of its members instead.
    const mayShrink = direction === 'input' && isClass(before);
    for (const [name, member] of mayShrink ? [] : oldMembers) {
      const current = newMembers.get(name);
      if (current === undefined) breaks.push(`${path}.${name}: was removed`);
      else breaks.push(...this.#compareMembers(member, current, direction, `${path}.${name}`));
    }
    // Users listen only to the events that they choose.
    if (direction === 'input' && !path.endsWith('Events'))
      for (const [name, member] of newMembers)
        if (!oldMembers.has(name) && !isOptional(member)) breaks.push(`${path}.${name}: is new and required`);
    for (const { keyType, type } of this.#checker.getIndexInfosOfType(before)) {
      const index = this.#checker.getIndexInfosOfType(after).find((each) => each.keyType === keyType);
      breaks.push(
        ...(index ? this.compare(type, index.type, direction, `${path}[]`) : [`${path}[]: was removed`]),
      );
    }
    for (const kind of [ts.SignatureKind.Call, ts.SignatureKind.Construct]) {
      const overloads = this.#checker.getSignaturesOfType(after, kind);
      for (const signature of this.#checker.getSignaturesOfType(before, kind)) {
        const results = overloads.map((overload) =>
          this.#compareSignatures(signature, overload, direction, path),
        );
        breaks.push(...(shortest(results) ?? [`${path}: can no longer be called`]));
      }
    }
    return breaks;
  }

  #compareMembers(before: ts.Symbol, after: ts.Symbol, direction: Direction, path: string): Breaks {
    // The members that a dependency declares, such as those of `EventEmitter`, are not ours to change.
    if (before.declarations !== undefined && !this.#isOwn(before) && !this.#isOwn(after)) return [];
    if (direction === 'input' && isOptional(before) && !isOptional(after))
      return [`${path}: is now required`];
    if (direction === 'output' && !isOptional(before) && isOptional(after))
      return [`${path}: is now optional`];
    // With `exactOptionalPropertyTypes`, being optional does not allow an explicit `undefined`.
    if (direction === 'input' && this.#allowsUndefined(before) && !this.#allowsUndefined(after))
      return [`${path}: no longer includes undefined`];
    if (gains(before, after, ts.ModifierFlags.Protected)) return [`${path}: is now protected`];
    if (!isReadonly(before) && isReadonly(after)) return [`${path}: is now read-only`];
    const [oldDefault, newDefault] = [defaultOf(before), defaultOf(after)];
    if (oldDefault && newDefault && oldDefault !== newDefault)
      return [`${path}: the default was ${oldDefault}, is now ${newDefault}`];
    return this.compare(
      this.#checker.getTypeOfSymbol(before),
      this.#checker.getTypeOfSymbol(after),
      direction,
      path,
    );
  }

  #compareSignatures(before: ts.Signature, after: ts.Signature, direction: Direction, path: string): Breaks {
    const opposite = direction === 'input' ? 'output' : 'input';
    const breaks = before.parameters.flatMap((parameter, at) => {
      const [current, name] = [after.parameters[at], `${path}(${parameter.name})`];
      if (current === undefined) return [`${name}: was removed`];
      return this.compare(
        this.#checker.getTypeOfSymbol(parameter),
        this.#checker.getTypeOfSymbol(current),
        opposite,
        name,
      );
    });
    if (direction === 'output' && requiredCount(after) > requiredCount(before))
      breaks.push(`${path}: requires more arguments`);
    return [
      ...breaks,
      ...this.compare(before.getReturnType(), after.getReturnType(), direction, `${path}()`),
    ];
  }

  #membersOf(type: ts.Type): ReadonlyMap<string, ts.Symbol> {
    const members = this.#checker.getPropertiesOfType(type).filter((member) => !isInternal(member));
    // The compiler's name for a symbol key ends with an id, as in `__@dispose@12`.
    return new Map(members.map((member) => [member.name.replace(/@\d+$/, ''), member]));
  }

  /** Whether `type` is an object type that is not a dependency's class or interface, such as `URL` or `Map`. */
  #hasOwnMembers(type: ts.Type): boolean {
    if (type.isIntersection()) return type.types.every(isObject);
    return this.#isOwn(type.getSymbol())
      ? isObject(type)
      : hasFlag(type, ts.ObjectFlags.Anonymous | ts.ObjectFlags.Mapped);
  }

  #isOwn(symbol: ts.Symbol | undefined): symbol is ts.Symbol {
    return symbol?.declarations?.some((declaration) => this.#isOwnFile(declaration.getSourceFile())) === true;
  }

  #allowsUndefined(member: ts.Symbol): boolean {
    const allowing = [
      this.#checker.getUndefinedType(),
      this.#checker.getUnknownType(),
      this.#checker.getAnyType(),
    ];
    return partsOf(this.#checker.getTypeOfSymbol(member)).some((part) => allowing.includes(part));
  }

  #concrete(type: ts.Type): ts.Type {
    if (!(type.flags & ts.TypeFlags.TypeParameter)) return type;
    return type.getDefault() ?? type.getConstraint() ?? this.#checker.getUnknownType();
  }

  #fits(given: ts.Type, expected: ts.Type): boolean {
    return this.#checker.isTypeAssignableTo(given, expected);
  }

  #show(type: ts.Type): string {
    return this.#checker.typeToString(type);
  }
}

/** Whether a member or an export is outside the compatibility promise. */
export function isInternal(symbol: ts.Symbol): boolean {
  return (
    /^(__)?#|^prototype$/.test(symbol.name) ||
    hasModifier(symbol, ts.ModifierFlags.Private) ||
    symbol.getJsDocTags().some(({ name }) => name === 'internal')
  );
}

/** Returns the literal at the start of the `@default` tag, or undefined if the default is described in words. */
function defaultOf(symbol: ts.Symbol): string | undefined {
  const text = ts.displayPartsToString(symbol.getJsDocTags().find(({ name }) => name === 'default')?.text);
  return /^(\d[\d_.]*\b|true\b|false\b|'[^']*')/.exec(text)?.[0].replaceAll('_', '');
}

function requiredCount({ parameters }: ts.Signature): number {
  return parameters.filter(
    ({ valueDeclaration: node }) =>
      node && ts.isParameter(node) && !node.questionToken && !node.dotDotDotToken,
  ).length;
}

function hasModifier({ declarations = [] }: ts.Symbol, flag: ts.ModifierFlags): boolean {
  return declarations.some((declaration) => ts.getCombinedModifierFlags(declaration) & flag);
}

/** Whether only the new declaration has the modifier. */
export function gains(before: ts.Symbol, after: ts.Symbol, flag: ts.ModifierFlags): boolean {
  return !hasModifier(before, flag) && hasModifier(after, flag);
}

function isReadonly(symbol: ts.Symbol): boolean {
  const hasOnlyGetter = (symbol.flags & ts.SymbolFlags.Accessor) === ts.SymbolFlags.GetAccessor;
  return hasOnlyGetter || hasModifier(symbol, ts.ModifierFlags.Readonly);
}

const shortest = (results: readonly Breaks[]) => results.toSorted((a, b) => a.length - b.length)[0];
const partsOf = (type: ts.Type) => (type.isUnion() ? type.types : [type]);
const isOptional = (symbol: ts.Symbol) => Boolean(symbol.flags & ts.SymbolFlags.Optional);
const isClass = (type: ts.Type) => Boolean((type.getSymbol()?.flags ?? 0) & ts.SymbolFlags.Class);
const isObject = (type: ts.Type) => Boolean(type.flags & (ts.TypeFlags.Object | ts.TypeFlags.Intersection));
const isReference = (type: ts.Type): type is ts.TypeReference => hasFlag(type, ts.ObjectFlags.Reference);
const hasFlag = (type: ts.Type, flag: ts.ObjectFlags) =>
  Boolean(type.flags & ts.TypeFlags.Object && (type as ts.ObjectType).objectFlags & flag);
