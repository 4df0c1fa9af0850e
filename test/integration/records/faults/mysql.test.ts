import { describe } from 'vitest';
import { findMysql } from '../../../support/servers/mysql.ts';
import { mysqlBackend } from './mysql-backend.ts';
import { connectionFaultSuite } from './suite.ts';

const product = await findMysql();

describe.skipIf(product === null)('connection faults on MySQL', () =>
  connectionFaultSuite(mysqlBackend(product!)),
);
