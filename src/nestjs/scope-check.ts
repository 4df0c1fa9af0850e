import { Logger } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { LOG_CONTEXT } from './elector.ts';
import { Jobs } from './jobs.ts';

const REQUEST_SCOPED =
  'no job runs in this process, because RaftbeatModule.forRootAsync depends on a request-scoped provider, ' +
  'and NestJS never starts such a module. Inject only singleton providers. A provider is also request-scoped ' +
  'if it injects REQUEST or another request-scoped provider';

/**
 * Nest calls no hook of a module whose options depend on a request-scoped provider. This provider does not
 * depend on the options, so it can still report that.
 */
export class ScopeCheck {
  readonly #modules: ModulesContainer;

  constructor(modules: ModulesContainer) {
    this.#modules = modules;
  }

  onApplicationBootstrap(): void {
    for (const { providers } of this.#modules.values())
      if (providers.get(Jobs)?.isDependencyTreeStatic() === false)
        new Logger(LOG_CONTEXT).error(REQUEST_SCOPED);
  }
}
