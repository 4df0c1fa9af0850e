import { recoverGroups } from 'raftbeat/host';
import { expect, test } from 'vitest';
import { A, B, C, IN_USE } from '../../support/constants.ts';
import { checkHosts, HostCluster } from '../../support/virtual/host-cluster.ts';

checkHosts();

test('recoverGroups() restores a cluster from one surviving store and empty replacements', async () => {
  const hosts = new HostCluster([A, B, C], { empty: true });
  const { store } = hosts.site(A);
  for (const name of hosts.names) store.states.set(name, IN_USE);
  await recoverGroups(store, A);
  await hosts.elect();
  for (const name of hosts.names) {
    const [leader = ''] = hosts.leadersOf(name);
    expect(hosts.group(leader, name).fencingToken).toBeGreaterThan(1_000_000);
  }
});
