import { execFile } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { cpSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { condaPrograms } from '../conda.ts';
import { freeAddress } from '../ports.ts';
import { Server } from './server.ts';

export const findKubernetes = (): Promise<string | null> =>
  condaPrograms('kubernetes', 'kubernetes-server=1.34', 'kubernetes-client=1.34', 'etcd');

export const ALL_VERBS = ['get', 'update', 'create'];

/** The administrator's token, which all clusters of this process accept. */
const ADMIN_TOKEN = crypto.randomUUID();

/** A service account, with the files that a pod would have. */
export interface Account {
  readonly name: string;
  readonly directory: string;
  /** The URL to pass to `connect` in `integration/records/open.ts`. */
  readonly url: string;
}

/** A kube-apiserver with etcd and RBAC, on loopback. There is no kubelet. */
export class Kubernetes {
  readonly directory = mkdtempSync(join(tmpdir(), 'raftbeat-kubernetes-'));
  readonly config = join(this.directory, 'kubeconfig');
  readonly bin: string;
  #etcd!: Server;
  #api!: Server;

  private constructor(bin: string) {
    this.bin = bin;
  }

  static async start(bin: string): Promise<Kubernetes> {
    const cluster = new Kubernetes(bin);
    await cluster.#start();
    return cluster;
  }

  get port(): number {
    return this.#api.port;
  }

  /** Runs kubectl as an administrator. @param args the arguments, separated by spaces */
  kubectl(args: string, input = ''): Promise<string> {
    const all = [
      '--kubeconfig',
      this.config,
      '--cache-dir',
      join(this.directory, 'cache'),
      ...args.split(' '),
    ];
    return new Promise((resolve, reject) => {
      execFile(join(this.bin, 'kubectl'), all, { maxBuffer: Infinity }, (error, stdout) =>
        error ? reject(error) : resolve(stdout),
      )
        .stdin?.on('error', () => {})
        .end(input);
    });
  }

  /**
   * Creates a service account with permission for the RBAC `verbs` on the Lease named `lease`. If `lease` is
   * omitted, the permission covers all Leases.
   */
  async account(verbs: readonly string[] = ALL_VERBS, lease?: string): Promise<Account> {
    const name = `account-${crypto.randomUUID()}`;
    await this.kubectl(`create serviceaccount ${name}`);
    const account = await this.mount('default', name);
    if (verbs.length > 0) await this.grant(account, verbs, lease);
    return account;
  }

  /** Writes the token, CA and namespace files that a pod with this service account would have. */
  async mount(namespace: string, name: string): Promise<Account> {
    const directory = mkdtempSync(join(this.directory, 'account-'));
    writeFileSync(join(directory, 'namespace'), namespace);
    cpSync(join(this.directory, 'apiserver.crt'), join(directory, 'ca.crt'));
    writeFileSync(join(directory, 'token'), await this.kubectl(`create token ${name} -n ${namespace}`));
    return { name, directory, url: `kubernetes://127.0.0.1:${this.port}${directory}` };
  }

  /** Returns an account that works on this cluster and on `other`, as it would on a restored control plane. */
  sharedAccount(other: Kubernetes): Account {
    const directory = mkdtempSync(join(this.directory, 'account-'));
    const certificates = [this, other].map((each) =>
      readFileSync(join(each.directory, 'apiserver.crt'), 'utf8'),
    );
    const files = { namespace: 'default', token: ADMIN_TOKEN, 'ca.crt': certificates.join('') };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    return { name: 'admin', directory, url: `kubernetes://127.0.0.1:${this.port}${directory}` };
  }

  async grant({ name }: Account, verbs: readonly string[], lease?: string): Promise<void> {
    const only = lease === undefined ? '' : ` --resource-name=${lease}`;
    await this.kubectl(`create role ${name} --verb=${verbs} --resource=leases${only}`);
    await this.kubectl(`create rolebinding ${name} --role=${name} --serviceaccount=default:${name}`);
  }

  /** Gives the account a new token, and returns a function that revokes the new token. */
  async rotateToken({ name, directory }: Account): Promise<() => Promise<string>> {
    const secret = `token-${crypto.randomUUID()}`;
    await this.kubectl(`create secret generic ${secret}`);
    const token = await this.kubectl(
      `create token ${name} --bound-object-kind=Secret --bound-object-name=${secret}`,
    );
    writeFileSync(join(directory, 'next'), token);
    renameSync(join(directory, 'next'), join(directory, 'token'));
    return () => this.kubectl(`delete secret ${secret}`);
  }

  /** Kills the API server, until {@link restart} is called. */
  crash(): Promise<void> {
    return this.#api.end();
  }

  /** Kills the API server, starts it again after `downMs`, and waits until it is ready. */
  async restart(downMs = 0): Promise<void> {
    await this.#api.restart(downMs);
    await this.#ready();
  }

  stall(): Disposable {
    return this.#api.stall();
  }

  async end(): Promise<void> {
    await this.#api.end();
    await this.#etcd.end();
    rmSync(this.directory, { recursive: true, force: true });
  }

  async #start(): Promise<void> {
    const { bin, directory } = this;
    const [key, tokens] = [join(directory, 'accounts.key'), join(directory, 'tokens')];
    const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
    writeFileSync(key, privateKey.export({ type: 'pkcs1', format: 'pem' }));
    writeFileSync(tokens, `${ADMIN_TOKEN},admin,admin,system:masters\n`);
    const peer = `http://${await freeAddress()}`;
    this.#etcd = await Server.start({
      name: join(bin, 'etcd'),
      args: (port) => [
        `--data-dir=${directory}/etcd`,
        `--listen-client-urls=http://127.0.0.1:${port}`,
        `--advertise-client-urls=http://127.0.0.1:${port}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=default=${peer}`,
      ],
    });
    this.#api = await Server.start({
      name: join(bin, 'kube-apiserver'),
      args: (port) => [
        `--secure-port=${port}`,
        '--bind-address=127.0.0.1',
        '--advertise-address=127.0.0.1',
        '--endpoint-reconciler-type=none',
        `--etcd-servers=http://${this.#etcd.address}`,
        `--cert-dir=${directory}`,
        `--token-auth-file=${tokens}`,
        '--authorization-mode=RBAC',
        '--service-account-issuer=https://kubernetes.default.svc',
        `--service-account-key-file=${key}`,
        `--service-account-signing-key-file=${key}`,
      ],
    });
    const cluster = {
      server: `https://${this.#api.address}`,
      'certificate-authority': `${directory}/apiserver.crt`,
    };
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'admin', user: { token: ADMIN_TOKEN } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin' } }],
      'current-context': 'test',
    };
    writeFileSync(this.config, JSON.stringify(config));
    await this.#ready();
  }

  async #ready(): Promise<void> {
    await this.#api.waitUntilReady(async () => {
      await this.kubectl('get --raw /readyz');
      await this.kubectl('get namespace default');
    });
  }
}
