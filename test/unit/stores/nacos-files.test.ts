import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryStore, RaftNode } from 'raftbeat';
import { NacosDatumFiles, NacosTransport } from 'raftbeat/nacos';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { PatientClock } from '../../support/patient-clock.ts';
import { freeAddress } from '../../support/ports.ts';
import { BASE, send } from '../../support/transports/nacos.ts';

const KEY = 'com.alibaba.nacos.naming.domains.meta.public##G@@a';
const datum = { key: KEY, value: { name: 'G@@a', nested: [1, null, 'ü'] }, timestamp: 3 };

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'raftbeat-nacos-'));
});
afterEach(() => rmSync(folder, { recursive: true }));

describe('NacosDatumFiles', () => {
  test('loads the latest value of each key, and omits removed keys', async () => {
    const files = new NacosDatumFiles(join(folder, 'a', 'b'));
    expect(await files.open()).toEqual([]);
    for (const written of [datum, { ...datum, timestamp: 4 }, { ...datum, key: `${KEY}/../x` }])
      await files.write(written);
    await files.write({ ...datum, key: 'gone' });
    await files.remove('gone');
    await files.remove('never there');
    const again = await new NacosDatumFiles(join(folder, 'a', 'b')).open();
    expect(again.toSorted((a, b) => a.key.length - b.key.length)).toEqual([
      { ...datum, timestamp: 4 },
      { ...datum, key: `${KEY}/../x` },
    ]);
  });

  test('ignores temporary files left by a crash', async () => {
    const files = new NacosDatumFiles(folder);
    await files.write(datum);
    writeFileSync(join(folder, `${readdirSync(folder)[0]}.tmp`), '{"key":');
    expect(await files.open()).toEqual([datum]);
  });

  test.each([
    '',
    '{',
    'null',
    '{"key":"k","value":1,"timestamp":1}',
    JSON.stringify({ ...datum, key: 'another' }),
  ])('rejects a file that contains %j', async (text) => {
    const files = new NacosDatumFiles(folder);
    await files.write(datum);
    writeFileSync(join(folder, readdirSync(folder)[0] as string), text);
    await expect(files.open()).rejects.toMatchObject({ code: 'STORE_CORRUPT' });
  });

  test('fails with STORE_FAILED if it cannot write', async () => {
    const files = new NacosDatumFiles(join(folder, 'missing'));
    await expect(files.write(datum)).rejects.toMatchObject({ code: 'STORE_FAILED' });
    expect(() => new NacosDatumFiles('')).toThrow('path: expected');
  });
});

describe('a node with the nacosDatums option', () => {
  test('writes a value to disk before acknowledging the write, and reloads the value after a restart', async () => {
    const ip = await freeAddress();
    const store = new MemoryStore();
    const clock = new PatientClock();
    const node = new RaftNode({
      ip,
      clock,
      store,
      rules: 'nacos',
      nacosDatums: new NacosDatumFiles(folder),
      transport: new NacosTransport(),
    });
    const ask = async (method: string, path: string, body = '') =>
      (await send(ip, method, `${BASE}/${path}`, { body: Buffer.from(body) })).text;
    const keys = `datum?keys=${encodeURIComponent(KEY)}`;
    await node.start();
    await clock.during(node.waitForLeader());
    expect(await ask('POST', 'datum', JSON.stringify(datum))).toBe('ok');
    expect(await new NacosDatumFiles(folder).open()).toEqual([{ ...datum, timestamp: 1 }]);
    const ephemeral = { key: 'com.alibaba.nacos.naming.iplist.ephemeral.a', value: { instanceList: [] } };
    expect(await ask('POST', 'datum', JSON.stringify(ephemeral))).toBe('ok');
    expect(await new NacosDatumFiles(folder).open()).toHaveLength(1);
    await node.stop();
    await node.start();
    expect(JSON.parse(await ask('GET', keys))).toEqual([{ ...datum, timestamp: 1 }]);
    await clock.during(node.waitForLeader());
    expect(await ask('DELETE', `datum?key=${encodeURIComponent(encodeURIComponent(KEY))}`)).toBe('ok');
    expect(await new NacosDatumFiles(folder).open()).toEqual([]);
    await node.stop();
  });

  test('stops when a value cannot be written to disk', async () => {
    const broken = {
      open: async () => [],
      write: async () => {
        throw new Error('the disk is full');
      },
      remove: async () => {},
      close: async () => {},
    };
    const ip = await freeAddress();
    const clock = new PatientClock();
    const transport = new NacosTransport();
    const node = new RaftNode({ ip, clock, rules: 'nacos', nacosDatums: broken, transport });
    const errors: string[] = [];
    node.on('error', ({ code }) => errors.push(code));
    await node.start();
    await clock.during(node.waitForLeader());
    const answer = await send(ip, 'POST', `${BASE}/datum`, { body: Buffer.from(JSON.stringify(datum)) });
    expect(answer).toMatchObject({ status: 500, text: expect.stringContaining('the disk is full') });
    expect(errors).toEqual(['STORE_FAILED']);
    await node.stop();
  });

  test('requires Nacos mode and a valid store', () => {
    const nacosDatums = new NacosDatumFiles(folder);
    expect(() => new RaftNode({ ip: 'a', nacosDatums })).toThrow('nacosDatums: expected');
    expect(() => new RaftNode({ ip: 'a', rules: 'nacos', nacosDatums: {} as never })).toThrow(
      'nacosDatums: expected',
    );
  });
});
