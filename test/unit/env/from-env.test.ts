import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryStore, type RaftNode, type RaftWarning } from 'raftbeat';
import { fromEnv } from 'raftbeat/env';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { systemClock } from '../../../src/runtime/clock.ts';
import { freeAddresses } from '../../support/ports.ts';

const nodes: RaftNode[] = [];

function create(options = {}) {
  const node = fromEnv({ stopOnSignals: false, ...options });
  nodes.push(node);
  return node;
}

beforeEach(() => {
  const directory = mkdtempSync(join(tmpdir(), 'raftbeat-'));
  vi.stubEnv('RAFTBEAT_DATA_DIR', directory);
  return async () => {
    vi.unstubAllEnvs();
    await Promise.all(nodes.splice(0).map((node) => node.stop()));
    rmSync(directory, { recursive: true });
  };
});

test('if RAFTBEAT_MEMBERS is misspelled, the node runs alone and warns about the unknown variable', async () => {
  vi.stubEnv('RAFTBEAT_MEMBER', 'a:1');
  const codes: string[] = [];
  const logger = { info() {}, error() {}, warn: ({ code }: { code: string }) => codes.push(code) };
  expect(await create({ logger }).elect()).toMatchObject({ fencingToken: 1 });
  expect(codes).toEqual(expect.arrayContaining(['UNKNOWN_OPTION', 'NO_MEMBERS']));
});

test('if a required variable is misspelled, the error shows the misspelled name', () => {
  vi.stubEnv('NODE_ENV', 'production').stubEnv('RAFTBEAT_MEMBRES', 'a:1');
  expect(() => fromEnv()).toThrow(/RAFTBEAT_MEMBERS.*RAFTBEAT_MEMBRES/);
});

describe.each([
  ['store', 'STORE_IN_USE', () => ({})],
  ['port', 'UNREACHABLE', () => ({ store: new MemoryStore() })],
])('while another process is using the %s, start()', (_, code, options) => {
  let old: RaftNode;
  beforeEach(async () => {
    vi.stubEnv('RAFTBEAT_MEMBERS', (await freeAddresses(1)).join());
    old = create(options());
    await old.start();
  });

  /** Starts a pm2 worker, and resolves after its first attempt has failed. */
  async function waitingWorker() {
    vi.stubEnv('NODE_APP_INSTANCE', '0');
    const clock = { ...systemClock, setTimer: vi.fn(systemClock.setTimer) };
    const node = create({ ...options(), clock });
    const warnings: RaftWarning[] = [];
    node.on('warning', (warning) => warnings.push(warning));
    const outcome = node.start().then(
      () => 'started',
      (error) => error.code,
    );
    await expect.poll(() => clock.setTimer).toHaveBeenCalled();
    return { node, clock, outcome, warnings };
  }

  test('fails immediately if it is not running under pm2', async () => {
    await expect(create(options()).start()).rejects.toMatchObject({ code });
  });

  test('waits for that process to stop and then succeeds, if the node runs under pm2', async () => {
    const { node, outcome } = await waitingWorker();
    const ran = new Promise((resolve) => node.whileLeader(resolve));
    await old.stop();
    expect(await outcome).toBe('started');
    expect(await ran).toHaveProperty('fencingToken');
  });

  test('warns once about what it is waiting for', async () => {
    const { node, clock, warnings } = await waitingWorker();
    await expect.poll(() => clock.setTimer.mock.calls.length).toBeGreaterThan(1);
    const message = `^waiting up to 60 s for another process that runs as ${node.ip} to stop.*NODE_APP_INSTANCE \\(0\\)`;
    expect(warnings.filter(({ code }) => code === 'START_DELAYED')).toEqual([
      { code: 'START_DELAYED', message: expect.stringMatching(message) },
    ]);
  });

  test('gives up after a minute', async () => {
    const { clock, outcome } = await waitingWorker();
    clock.now = () => systemClock.now() + 60_000;
    expect(await outcome).toBe(code);
  });

  test('gives up when the node is stopped', async () => {
    const { node, outcome } = await waitingWorker();
    await node.stop();
    expect(await outcome).toBe('NOT_RUNNING');
  });
});
