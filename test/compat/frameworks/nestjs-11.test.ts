import { describe } from 'vitest';
import { IS_BRIEF } from '../../support/brief.ts';
import { testNest } from './nestjs/suite.ts';

describe.skipIf(IS_BRIEF)('NestJS 11', () => testNest({ nest: 11, schedule: 6 }));
