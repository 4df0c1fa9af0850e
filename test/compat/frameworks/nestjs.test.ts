// Tests the latest NestJS. Each older major version has its own file, so that they run in parallel.
import { testNest } from './nestjs/suite.ts';

await testNest({ nest: 12, schedule: 12 });
