import type { Host } from './host.ts';
import { LEADER_TIMEOUT_MS } from './settings.ts';
import { until } from './until.ts';

/** Observes the whole cluster of a chaos test by querying each host's process. */
export class ChaosCluster {
  readonly hosts: readonly Host[];

  constructor(hosts: readonly Host[]) {
    this.hosts = hosts;
  }

  /** Returns a host that claims leadership, if any. */
  async leader(): Promise<Host | null> {
    const leads = await Promise.all(
      this.hosts.map((host) =>
        host.ask('state', undefined, LEADER_TIMEOUT_MS).then(
          (state) => state.leads,
          () => false,
        ),
      ),
    );
    return this.hosts[leads.indexOf(true)] ?? null;
  }

  /** Waits until every host's node has started. */
  async waitUntilRunning(): Promise<void> {
    await until('all processes are running', async () => this.hosts.every((host) => host.isReady));
  }

  /**
   * Waits until the hosts agree on an active leader. Ignores any host that was wiped or removed and is not
   * yet a voter again.
   */
  async waitForAgreement(): Promise<void> {
    await until('all nodes agree on a leader', async () => {
      const members = this.hosts.filter((host) => !host.isReplaced);
      const states = await Promise.all(members.map((host) => host.ask('state').catch(() => null)));
      const [leader] = members.filter((_, at) => states[at]?.leads);
      return leader !== undefined && states.every((state) => state?.leader === leader.ip);
    });
  }

  /**
   * Waits until a wiped or removed host is a voter again. If `host.hasOperator` is set, restores the host by
   * following the runbook, as an operator would.
   */
  async restore(host: Host): Promise<void> {
    if (host.hasOperator) await this.#followRunbook(host);
    else await until(`${host.ip} is readmitted`, () => isVoter(host));
    host.isReplaced = false;
    host.hasOperator = false;
  }

  async #followRunbook(host: Host): Promise<void> {
    await until(`${host.ip} votes again`, async () => {
      const leader = await this.leader();
      const view = await leader?.ask('state');
      const member = view?.members.find(({ ip }) => ip === host.ip);
      if (leader === null || view === undefined) return false;
      if (member === undefined) await leader.ask('add', host.ip);
      else if (member.observer) await leader.ask('promote', host.ip);
      else if (await isVoter(host)) return true;
      else if ((await host.ask('state')).learns) await leader.ask('remove', host.ip);
      return false;
    });
  }

  /** Waits for a successful write through each host. */
  async publish(): Promise<void> {
    for (const host of this.hosts)
      await until(`${host.ip} publishes`, () => host.ask('publish', `by ${host.ip}`).then(() => true));
  }
}

async function isVoter(host: Host): Promise<boolean> {
  const { rejoining, learns, members } = await host.ask('state');
  return !rejoining && !learns && members.some(({ ip, observer }) => ip === host.ip && !observer);
}
