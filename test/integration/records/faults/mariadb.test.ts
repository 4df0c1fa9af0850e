import { describe } from 'vitest';
import { findMariadb } from '../../../support/servers/mysql.js';
import { mysqlBackend } from './mysql-backend.js';
import { connectionFaultSuite } from './suite.js';

const product = await findMariadb();

describe.skipIf(product === null)('connection faults on MariaDB', () =>
  connectionFaultSuite(mysqlBackend(product!)),
);
