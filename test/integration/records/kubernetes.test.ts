import { describeOnKubernetes } from './cluster.ts';
import { recordSuite } from './suite.ts';

describeOnKubernetes('a record in a Kubernetes Lease', ({ cluster, account }) => {
  recordSuite({
    url: () => account().url,
    remove: (name) => cluster().kubectl(`delete lease ${name}`),
    toName: (name) => name.replace(/[^a-z\d]+/g, '-'),
  });
});
