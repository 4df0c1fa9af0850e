// The checks for lost fields and duplicate ids rely on what the previous release sends.
import type { Elector, RaftNode } from 'raftbeat';
import { afterAll, describe, expect, test } from 'vitest';
import { A, B, C, L } from '../../support/constants.ts';
import { Previous } from '../../support/previous-release.ts';
import { CURRENT, type Version, VirtualCluster, versionOf } from './virtual-cluster.ts';

const members = [A, B, C];

interface Instance {
  readonly raft: Elector & { resign(to?: string): Promise<unknown> };
  readonly service: Pick<RaftNode, 'ip' | 'start' | 'stop'>;
}

type Start = (cluster: VirtualCluster, version: Version, ip: string) => Promise<Instance>;

const node =
  (registry: boolean): Start =>
  async (cluster, version, ip) => {
    const raft = await cluster.start(version, ip, { members, registry });
    return { raft, service: raft };
  };

const host: Start = async (cluster, version, ip) => {
  const service = await cluster.startHost(version, ip, members, ['g0']);
  return { raft: service.group('g0'), service };
};

describe('beside the previous release', async () => {
  const previous = new Previous();
  afterAll(() => previous[Symbol.dispose]());
  const old = await versionOf(previous);

  describe.each([
    ['one', [old, CURRENT, CURRENT]],
    ['two', [old, old, CURRENT]],
  ])('on %s of three instances,', (_count, versions) => {
    test.each([
      ['nodes', node(false)],
      ['nodes with a registry', node(true)],
      ['hosts', host],
    ])(
      '%s report no bad message or duplicate id in elections, handovers and restarts',
      async (_kind, start) => {
        const cluster = await VirtualCluster.create();
        const all: Instance[] = [];
        const codes = new Set<string>();
        for (const [at, ip] of members.entries()) {
          const instance = await start(cluster, versions[at] as Version, ip);
          for (const event of ['warning', 'error'] as const)
            (instance.service as RaftNode).on(event, ({ code }: { code: string }) => void codes.add(code));
          all.push(instance);
        }
        const leader = async (): Promise<Instance> => {
          await cluster.advance(2 * L);
          return cluster.until('a leader', () => all.find(({ raft }) => raft.isLeader()));
        };

        for (const next of all) {
          const current = await leader();
          if (current !== next) await cluster.finish(current.raft.resign(next.service.ip));
          const heal = cluster.network.isolate((await leader()).service.ip);
          await leader();
          heal();
          const { service } = await leader();
          await cluster.finish(service.stop());
          await cluster.finish(service.start());
        }
        await leader();
        expect([...codes].filter((code) => code !== 'NO_LEADER')).toEqual([]);
      },
    );
  });
});
