import { describe } from 'vitest';
import { findMariadb } from '../../../support/servers/mysql.ts';
import { mysqlBackend } from './mysql-backend.ts';
import { connectionFaultSuite } from './suite.ts';

const product = await findMariadb();

describe.skipIf(product === null)('connection faults on MariaDB', () =>
  connectionFaultSuite(mysqlBackend(product!)),
);
