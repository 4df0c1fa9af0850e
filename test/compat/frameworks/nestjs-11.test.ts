import { testNest } from './nestjs/suite.js';

await testNest({ nest: 11, schedule: 6 });
