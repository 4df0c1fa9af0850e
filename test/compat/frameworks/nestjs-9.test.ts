import { describe } from 'vitest';
import { IS_BRIEF } from '../../support/brief.ts';
import { testNest } from './nestjs/suite.ts';

// Version 3 of `@nestjs/schedule` calls `util.isString`, which Node no longer has.
describe.skipIf(IS_BRIEF)('NestJS 9', () => testNest({ nest: 9, schedule: 4 }));
