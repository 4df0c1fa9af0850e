import { describeOnKubernetes } from './cluster.js';
import { recordSuite } from './suite.js';

describeOnKubernetes('a record in a Kubernetes Lease', ({ cluster, account }) => {
  recordSuite({
    url: () => account().url,
    remove: (name) => cluster().kubectl(`delete lease ${name}`),
    toName: (name) => name.replace(/[^a-z\d]+/g, '-'),
  });
});
