import { A, B, C, L } from '../constants.ts';
import { NodeCluster, smallNumbers } from './node-cluster.ts';

/** Bootstraps a registry on nodes A and B, then starts node C late and advances time by `ms`. */
export async function withLateMember(ms = 3 * L): Promise<NodeCluster> {
  const random = smallNumbers();
  const cluster = new NodeCluster([A, B, C], {
    stored: null,
    bootstrap: true,
    registry: true,
    readmit: false,
    random,
  });
  await Promise.all([A, B].map((ip) => cluster.node(ip).start()));
  await cluster.until(() => cluster.leaders.length === 1);
  await cluster.node(C).start();
  await cluster.advance(ms);
  return cluster;
}
