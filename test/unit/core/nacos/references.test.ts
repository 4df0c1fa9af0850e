import { expect, test } from 'vitest';
import { checkPublish } from '../../../../src/core/nacos/values.ts';
import { thrownBy } from '../../../support/core/helpers.ts';

const SERVICE = 'com.alibaba.nacos.naming.domains.meta.public##G@@a';
const LIST = 'com.alibaba.nacos.naming.iplist.public##G@@a';

const link = { $ref: '..' };
const cluster = { healthCheckTask: { cancelled: false, cluster: link } };
const serviceOf = (clusterMap: unknown, more = {}) => ({ name: 'G@@a', clusterMap, ...more });
const withTask = (healthCheckTask: object) => serviceOf({ a: { healthCheckTask } });

test("accepts the reference from each cluster's health check to the cluster, and leaves it in place", () => {
  const value = serviceOf({ a: cluster, b: {}, c: cluster });
  const before = JSON.stringify(value);
  checkPublish(SERVICE, value);
  expect(JSON.stringify(value)).toBe(before);
});

test.each([
  ['another target', SERVICE, withTask({ cluster: { $ref: '$' } })],
  ['another field beside it', SERVICE, withTask({ cluster: { ...link, name: 'a' } })],
  ['another field name', SERVICE, withTask({ service: link })],
  ['a deeper position', SERVICE, withTask({ cluster: { cluster: link } })],
  ['the position of the task', SERVICE, withTask(link)],
  ['a @type beside it', SERVICE, withTask({ cluster: link, '@type': 'Task' })],
  ['the same object in a second place', SERVICE, serviceOf({ a: cluster }, { extra: cluster })],
  ['a cluster named $ref', SERVICE, serviceOf({ $ref: cluster })],
  ['no clusterMap', SERVICE, { name: 'G@@a', ...cluster }],
  ['a null cluster', SERVICE, serviceOf({ a: null }, cluster)],
  ['the key of an instance list', LIST, serviceOf({ a: cluster }, { instanceList: [] })],
])('rejects a reference with %s', (_, key, value) => {
  expect(thrownBy(() => checkPublish(key, value))).toMatchObject({
    code: 'BAD_REQUEST',
    message: expect.stringContaining('Nacos reserves the field name'),
  });
});
