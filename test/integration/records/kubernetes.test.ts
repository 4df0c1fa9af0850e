import { afterAll, beforeAll, describe } from 'vitest';
import { type Account, findKubernetes, Kubernetes } from '../../support/servers/kubernetes.js';
import { recordSuite } from './suite.js';

const bin = await findKubernetes();

describe.skipIf(bin === null)('a record in a Kubernetes Lease', () => {
  let cluster: Kubernetes;
  let account: Account;
  beforeAll(async () => {
    cluster = await Kubernetes.start(bin!);
    account = await cluster.account();
  });
  afterAll(() => cluster.end());

  recordSuite({
    url: () => account.url,
    remove: (name) => cluster.kubectl(`delete lease ${name}`),
    toName: (name) => name.replace(/[^a-z\d]+/g, '-'),
  });
});
