import { describe } from 'vitest';
import { findMysql } from '../../../support/servers/mysql.js';
import { mysqlBackend } from './mysql-backend.js';
import { connectionFaultSuite } from './suite.js';

const product = await findMysql();

describe.skipIf(product === null)('connection faults on MySQL', () =>
  connectionFaultSuite(mysqlBackend(product!)),
);
