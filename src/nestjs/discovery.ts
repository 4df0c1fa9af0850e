import type { ModulesContainer } from '@nestjs/core';
import { RaftError } from '../core/errors.ts';
import { type Mark, ownMarks } from './decorators.ts';

/** A decorated method of one provider or controller. */
export interface JobMethod extends Mark {
  /** The class of the instance, which may have inherited the method. */
  readonly type: { readonly name: string };
  /** The class, method and module, for error messages. */
  readonly place: string;
  readonly instance: object;
  readonly call: (context: unknown) => unknown;
}

type Instance = Record<string | symbol, (context: unknown) => unknown>;

/** The metadata key that `@Cron`, `@Interval` and `@Timeout` of `@nestjs/schedule` set on a method. */
const SCHEDULER_TYPE = 'SCHEDULER_TYPE';

/**
 * Finds the decorated methods of all providers and controllers.
 * @throws RaftError `BAD_OPTION` if one of them cannot be a job
 */
export function findJobMethods(modules: ModulesContainer): readonly JobMethod[] {
  const seen = new Set<unknown>();
  const methods: JobMethod[] = [];
  for (const module of modules.values())
    for (const wrapper of [...module.providers.values(), ...module.controllers.values()]) {
      const { instance } = wrapper;
      if (wrapper.isAlias || typeof instance !== 'object' || instance === null || seen.has(instance))
        continue;
      seen.add(instance);
      const isSingleton = !wrapper.isTransient && wrapper.isDependencyTreeStatic();
      methods.push(...methodsOf(instance as Instance, module.metatype.name, isSingleton));
    }
  return methods;
}

export function invalidJob(place: string, problem: string): RaftError {
  return new RaftError('BAD_OPTION', `${place}: ${problem}`);
}

function methodsOf(instance: Instance, moduleName: string, isSingleton: boolean): readonly JobMethod[] {
  const prototypes = prototypesOf(instance);
  const type = prototypes[0]?.constructor ?? Object;
  const placeOf = ({ key }: Mark): string => `${type.name}.${String(key)} in ${moduleName}`;
  const [staticMark] = [type, ...prototypesOf(type)].flatMap(ownMarks);
  if (staticMark !== undefined)
    throw invalidJob(placeOf(staticMark), 'a static method cannot be a job. Make it an instance method');
  const marks = prototypes.flatMap((prototype, depth) =>
    ownMarks(prototype).filter(
      ({ key }) => !prototypes.slice(0, depth).some((sub) => Object.hasOwn(sub, key)),
    ),
  );
  return marks.map((mark) => {
    const { key } = mark;
    const place = placeOf(mark);
    if (!isSingleton)
      throw invalidJob(
        place,
        'the class is transient or request-scoped, or depends on a request-scoped provider. Move the job to a singleton provider',
      );
    if (marks.some((other) => other !== mark && other.key === key))
      throw invalidJob(place, 'it has more than one raftbeat decorator. Give each decorator its own method');
    const method = instance[key];
    if (typeof method !== 'function') throw invalidJob(place, 'it is not a function. Decorate a method');
    if (Reflect.hasMetadata(SCHEDULER_TYPE, method))
      throw invalidJob(
        place,
        'it also has a decorator of @nestjs/schedule, which would run it on every instance. Remove that decorator',
      );
    // Look the method up at each call, because tracing tools and test spies replace it later.
    return { ...mark, type, place, instance, call: (context) => (instance[key] as typeof method)(context) };
  });
}

/** Returns the prototype chain, nearest first. */
function prototypesOf(value: object): readonly object[] {
  const prototype = Object.getPrototypeOf(value);
  return prototype === null ? [] : [prototype, ...prototypesOf(prototype)];
}
