// Tests the latest NestJS. Each older major version has its own file, so that they run in parallel.
import { dirname } from 'node:path';
import { test } from 'vitest';
import { IS_BRIEF } from '../../support/brief.js';
import { condaPrograms } from '../../support/conda.js';
import { testNest } from './nestjs/suite.js';

// NestJS 12 consists of ES modules, which Jest can require only on Node 24 or later.
const isRecent = Number.parseInt(process.versions.node, 10) >= 24;
const programs = isRecent ? dirname(process.execPath) : await condaPrograms('node-24', 'nodejs=24');

if (programs !== null) await testNest({ nest: 12, schedule: 12 }, programs);
// A brief run skips the files of the older versions, so it would otherwise test no version at all.
else if (IS_BRIEF) await testNest({ nest: 11, schedule: 6 });
else test.skip('NestJS 12');
