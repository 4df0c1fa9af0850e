import { testNest } from './nestjs/suite.js';

await testNest({ nest: 10, schedule: 4 });
