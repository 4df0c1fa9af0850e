import {
  MemoryNetwork,
  MemoryStore,
  RaftError,
  RaftNode,
  type RaftNodeOptions,
  type RulesName,
  type Timing,
  type Transport,
} from 'raftbeat';
import { describe, expect, test } from 'vitest';
import { REGISTRY_LIMITS, type RegistryLimits } from '../../../src/core/registry/limits.ts';
import { resolveOptions } from '../../../src/node/options.ts';
import { systemClock } from '../../../src/runtime/clock.ts';
import { MAX_KEY_LENGTH, MAX_VALUE_LENGTH } from '../../../src/wire/data.ts';
import { thrownBy } from '../../support/core/helpers.ts';

const IP = 'a:1';

/** Returns the constructor's error for invalid options. */
function optionError(options: unknown): RaftError {
  const error = thrownBy(() => new RaftNode(options as RaftNodeOptions));
  expect(error).toBeInstanceOf(RaftError);
  expect(error.code).toBe('BAD_OPTION');
  return error;
}

/** Returns an object that cannot be serialized. */
function circular(): object {
  const object: { self?: object } = {};
  object.self = object;
  return object;
}

const NO_OBJECTS = [null, 5, 'text', true, () => {}, [], {}, circular(), 5n, Symbol('a')] as const;

const TIMES = [
  'heartbeatMs',
  'leaderTimeoutMs',
  'randomMs',
  'staggerMs',
  'requestTimeoutMs',
  'clockDrift',
] as const satisfies readonly (keyof Timing)[];

describe('the default options', () => {
  test('describe a single in-memory node with the lan preset and the raftbeat rules', () => {
    const options = resolveOptions({ ip: IP });
    expect(options).toMatchObject({
      ip: IP,
      members: [IP],
      rules: 'raftbeat',
      bootstrap: false,
      rejoin: 'majority',
      nacosDatums: null,
      registry: undefined,
      readmit: true,
      requireElectable: false,
      sendBeatOnly: false,
      releaseOnDisconnect: false,
      stopOnSignals: [],
      handoverMs: 5_000,
      clock: systemClock,
      random: Math.random,
      timing: {
        leaderTimeoutMs: 500,
        heartbeatMs: 100,
        randomMs: 100,
        staggerMs: 50,
        requestTimeoutMs: 50,
        clockDrift: 0.05,
      },
    });
    expect(options.store).toBeInstanceOf(MemoryStore);
  });

  test('also apply when an option is explicitly undefined', () => {
    const names = [
      ...TIMES,
      'members',
      'transport',
      'store',
      'preset',
      'rules',
      'bootstrap',
      'rejoin',
      'nacosDatums',
      'registry',
      'sendBeatOnly',
      'releaseOnDisconnect',
      'clock',
      'random',
    ] as const;
    const given = Object.fromEntries(names.map((name) => [name, undefined]));
    const { store, transport, ...rest } = resolveOptions({ ip: IP, ...given });
    const { store: _store, transport: _transport, ...defaults } = resolveOptions({ ip: IP });
    expect(rest).toEqual(defaults);
    expect(store).toBeInstanceOf(MemoryStore);
    expect(transport).toHaveProperty('request');
  });

  test('give each node its own store', () => {
    expect(resolveOptions({ ip: IP }).store).not.toBe(resolveOptions({ ip: IP }).store);
  });

  test('include a transport that rejects every request, because the node has no peers', async () => {
    const { transport } = resolveOptions({ ip: IP });
    const { signal } = new AbortController();
    await expect(transport.request('b:1', { type: 'peer' }, { signal })).rejects.toMatchObject({
      code: 'UNREACHABLE',
      ip: 'b:1',
    });
  });
});

test.each([0, 2 ** 31 - 1])('handoverMs may be %i', (handoverMs) => {
  expect(resolveOptions({ ip: IP, handoverMs }).handoverMs).toBe(handoverMs);
});

test.each([-1, 2 ** 31, Number.NaN, '5', null])('handoverMs must not be %j', (handoverMs) => {
  expect(optionError({ ip: IP, handoverMs }).message).toMatch(/^handoverMs: expected/);
});

test('a node asks its transport to validate the id of every other member', () => {
  const checked: string[] = [];
  const transport = Object.assign(new MemoryNetwork().transport(), {
    checkPeer: (ip: string) => checked.push(ip),
  });
  resolveOptions({ ip: IP, members: ['b:1', IP, 'c:1'], transport });
  expect(checked).toEqual(['b:1', 'c:1']);
});

describe('a preset', () => {
  test.each([
    [undefined, 500, 100, 100, 50, 50, 'raftbeat'],
    ['lan', 500, 100, 100, 50, 50, 'raftbeat'],
    ['wan', 5_000, 1_000, 1_000, 500, 500, 'raftbeat'],
    ['nacos', 15_000, 5_000, 5_000, 1_500, 1_500, 'nacos'],
  ] as const)('%s sets the timing and the rules', (preset, L, H, R, stagger, request, rules) => {
    const options = resolveOptions(preset === undefined ? { ip: IP } : { ip: IP, preset });
    expect(options.rules).toBe(rules);
    expect(options.timing).toEqual({
      leaderTimeoutMs: L,
      heartbeatMs: H,
      randomMs: R,
      staggerMs: stagger,
      requestTimeoutMs: request,
      clockDrift: 0.05,
    });
  });

  test('has lower precedence than explicit timing options and the `rules` option', () => {
    const given = {
      leaderTimeoutMs: 8_000,
      heartbeatMs: 900,
      randomMs: 7,
      staggerMs: 8,
      requestTimeoutMs: 90,
      clockDrift: 0.01,
    };
    expect(resolveOptions({ ip: IP, preset: 'wan', ...given }).timing).toEqual(given);
    expect(resolveOptions({ ip: IP, preset: 'wan', rules: 'nacos' }).rules).toBe('nacos');
    expect(resolveOptions({ ip: IP, preset: 'nacos', rules: 'raftbeat' }).rules).toBe('raftbeat');
    expect(resolveOptions({ ip: IP, rules: 'nacos' }).timing.leaderTimeoutMs).toBe(500);
  });

  test('scales its other timing values in proportion to an explicit leaderTimeoutMs', () => {
    expect(resolveOptions({ ip: IP, leaderTimeoutMs: 2_000 }).timing).toEqual({
      leaderTimeoutMs: 2_000,
      heartbeatMs: 400,
      randomMs: 400,
      staggerMs: 200,
      requestTimeoutMs: 200,
      clockDrift: 0.05,
    });
  });

  test.each(['LAN', '', 'toString', '__proto__', 'constructor', null, 5, {}, circular(), 5n])(
    'with the unknown name %s is rejected',
    (preset) => {
      expect(optionError({ ip: IP, preset }).message).toMatch(
        /^preset: expected one of lan, service, wan, nacos, got /,
      );
    },
  );
});

describe('the ip option', () => {
  test.each(['a', 'a:1', '[::1]:7001', 'naïve-名前', 'x'.repeat(300)])('may be %s', (ip) => {
    expect(new RaftNode({ ip }).ip).toBe(ip);
  });

  test('must be a string of 1 to 300 characters without whitespace', () => {
    const texts = ['', ' ', 'a b', 'a\n', 'a\u0000', 'x'.repeat(301)];
    for (const ip of [...texts, undefined, ...NO_OBJECTS.filter((value) => typeof value !== 'string')])
      expect(optionError({ ip }).message).toMatch(/^ip: expected/);
  });

  test('is required', () => {
    expect(optionError({}).message).toMatch(/^ip: expected/);
  });
});

describe('the members option', () => {
  const transport = new MemoryNetwork().transport();

  test('accepts ids, and objects with a priority or an observer flag', () => {
    const members = [
      IP,
      { ip: 'b:1', priority: 0 },
      { ip: 'c:1', priority: 1_000 },
      { ip: 'd:1', observer: true },
    ];
    const node = new RaftNode({ ip: IP, members, transport });
    expect(node.peers.map(({ ip }) => ip)).toEqual([IP, 'b:1', 'c:1', 'd:1']);
  });

  test('may list the local node as an object', () => {
    expect(new RaftNode({ ip: IP, members: [{ ip: IP, priority: 3 }] }).peers).toHaveLength(1);
  });

  test.each([
    ['an empty list', []],
    ['a list without this node', ['b:1']],
    ['a list that has this node under `name` instead of `ip`', [{ name: IP }, 'b:1']],
    ['a string', 'a:1,b:1'],
    ['null', null],
    ['an object', { 0: IP, length: 1 }],
    ['a list with a duplicate', [IP, 'b:1', 'b:1']],
    ['a list with this node twice', [IP, { ip: IP }]],
    ['a list that ends with null', [IP, null]],
    ['a list that starts with null', [null, IP]],
    ['a list that contains undefined', [IP, undefined]],
    ['a list that contains a number', [IP, 5]],
    ['a list with an empty id', [IP, '']],
    ['a list with a space in an id', [IP, 'b 1']],
    ['a list with a member that has no ip', [IP, {}]],
    ['a list that contains a bigint', [IP, 5n]],
    ['a list that contains a circular object', [IP, circular()]],
    ['a list without voters', [{ ip: IP, observer: true }]],
    [
      'a list of only observers',
      [
        { ip: IP, observer: true },
        { ip: 'b:1', observer: true },
      ],
    ],
  ])('must not be %s', (_, members) => {
    expect(optionError({ ip: IP, members, transport }).message).toMatch(/^members\b/);
  });

  test.each([-1, 1_001, 1.5, Number.NaN, Number.POSITIVE_INFINITY, '1', null, true])(
    'rejects the priority %o',
    (priority) => {
      const members = [IP, { ip: 'b:1', priority }];
      expect(optionError({ ip: IP, members, transport }).message).toMatch(
        /^members\[1\]\.priority: expected/,
      );
    },
  );

  test.each([0, 1, 'true', null, {}])('rejects %j as the value of `observer`', (observer) => {
    const members = [IP, { ip: 'b:1', observer }];
    expect(optionError({ ip: IP, members, transport }).message).toMatch(/^members\[1\]\.observer: expected/);
  });
});

describe('timing validation', () => {
  test.each([
    ['leaderTimeoutMs', 9.9, { leaderTimeoutMs: 10 }],
    ['heartbeatMs', 0, { heartbeatMs: 0.001 }],
    ['randomMs', -0.001, { randomMs: 0 }],
    ['staggerMs', -0.001, { staggerMs: 0 }],
    ['requestTimeoutMs', 0, { requestTimeoutMs: 0.001 }],
    ['clockDrift', -0.001, { clockDrift: 0 }],
  ] as const)('rejects %s below its minimum', (name, tooLow, lowest) => {
    expect(optionError({ ip: IP, [name]: tooLow }).message).toMatch(
      new RegExp(`^${name}: expected a number`),
    );
    expect(resolveOptions({ ip: IP, ...lowest }).timing).toMatchObject(lowest);
  });

  test.each([
    ['leaderTimeoutMs', 2 ** 31, { leaderTimeoutMs: 2 ** 31 - 1 }],
    ['heartbeatMs', 2 ** 31, { leaderTimeoutMs: 2 ** 31 - 1, heartbeatMs: 2 ** 29 }],
    ['randomMs', 2 ** 31, { randomMs: 2 ** 31 - 1 }],
    ['staggerMs', 2 ** 31, { staggerMs: 2 ** 31 - 1 }],
    ['requestTimeoutMs', 2 ** 31, { leaderTimeoutMs: 2 ** 31 - 1, requestTimeoutMs: 2 ** 27 }],
    ['clockDrift', 0.5, { clockDrift: 0.2 }],
  ] as const)('rejects %s above its maximum', (name, tooHigh, highest) => {
    expect(optionError({ ip: IP, [name]: tooHigh }).message).toMatch(
      new RegExp(`^${name}: expected a number`),
    );
    expect(resolveOptions({ ip: IP, ...highest }).timing).toMatchObject(highest);
  });

  test.each(TIMES)('rejects null and other non-numbers for %s', (name) => {
    for (const value of ['500', null, Number.NaN, Number.POSITIVE_INFINITY, true, {}, [], 500n]) {
      expect(optionError({ ip: IP, [name]: value }).message).toMatch(
        new RegExp(`^${name}: expected a number`),
      );
    }
  });

  test.each([
    ['requestTimeoutMs', { leaderTimeoutMs: 1_000, requestTimeoutMs: 100.1 }],
    ['heartbeatMs', { leaderTimeoutMs: 1_000, heartbeatMs: 450 }],
    ['heartbeatMs', { leaderTimeoutMs: 1_000, heartbeatMs: 350, clockDrift: 0.2 }],
    ['heartbeatMs', { preset: 'nacos', leaderTimeoutMs: 5_000 }],
    ['clockDrift', { clockDrift: 0.45 }],
  ] as const)('rejects a value of %s that conflicts with the other timing options', (name, times) => {
    expect(optionError({ ip: IP, ...times }).message).toContain(name);
  });

  test.each([
    { leaderTimeoutMs: 1_000, requestTimeoutMs: 100 },
    { leaderTimeoutMs: 1_000, heartbeatMs: 400, requestTimeoutMs: 100 },
    { leaderTimeoutMs: 1_000, heartbeatMs: 250, clockDrift: 0.2 },
  ])('accepts the consistent combination %j', (times) => {
    expect(resolveOptions({ ip: IP, ...times }).timing).toMatchObject(times);
  });

  test('requires two heartbeat intervals plus a round trip to be strictly shorter than the lease', () => {
    const times = { leaderTimeoutMs: 1_000, clockDrift: 0, requestTimeoutMs: 100 };
    expect(optionError({ ip: IP, ...times, heartbeatMs: 450 }).message).toContain('heartbeatMs');
    expect(resolveOptions({ ip: IP, ...times, heartbeatMs: 449 }).timing.heartbeatMs).toBe(449);
  });
});

describe('option validation', () => {
  test.each([
    [circular(), 'an unprintable value'],
    [5n, '5'],
    [() => {}, 'a function'],
    [Symbol('odd'), 'Symbol(odd)'],
    [{ a: 1 }, '{"a":1}'],
    ['x'.repeat(1_000), `"${'x'.repeat(199)}`],
  ])(
    'quotes an invalid value of any type in the error, shortened if necessary (case %#)',
    (bootstrap, shown) => {
      expect(optionError({ ip: IP, bootstrap }).message).toBe(
        `bootstrap: expected true or false, got ${shown}`,
      );
    },
  );

  test.each([null, 'nacos1', 'toString', '__proto__', 5, {}, circular()])(
    'rejects %s as the value of the `rules` option',
    (rules) => {
      expect(optionError({ ip: IP, rules }).message).toMatch(/^rules: expected one of raftbeat, nacos, got /);
    },
  );

  test.each([null, 0, 1, 'true', {}, circular()])(
    'requires bootstrap to be true or false, not %s',
    (bootstrap) => {
      expect(optionError({ ip: IP, bootstrap }).message).toMatch(/^bootstrap: expected true or false/);
    },
  );

  test.each([null, 'all', true, 5, {}, circular()])(
    "requires the rejoin option to be 'majority' or 'strict', not %s",
    (rejoin) => {
      expect(optionError({ ip: IP, rejoin }).message).toMatch(/^rejoin: expected/);
    },
  );

  test.each([null, 0.5, 'random', {}, circular(), 5n])(
    'requires the `random` option to be a function, not %s',
    (random) => {
      expect(optionError({ ip: IP, random }).message).toMatch(/^random: expected a function/);
    },
  );

  test.each([
    ['clock', systemClock, ['now', 'wallNow', 'setTimer', 'afterMail']],
    ['store', new MemoryStore(), ['open', 'save', 'close']],
    ['transport', new MemoryNetwork().transport(), ['start', 'request', 'stop']],
  ] as const)(
    'requires a %s to have all of its methods, whether own or inherited',
    (name, whole, methods) => {
      expect(resolveOptions({ ip: IP, [name]: whole })[name]).toBe(whole);
      for (const missing of methods) {
        const incomplete = Object.fromEntries(
          methods.filter((method) => method !== missing).map((method) => [method, () => {}]),
        );
        expect(optionError({ ip: IP, [name]: incomplete }).message).toMatch(new RegExp(`^${name}: expected`));
        expect(optionError({ ip: IP, [name]: { ...incomplete, [missing]: 5 } }).message).toMatch(
          new RegExp(`^${name}: expected`),
        );
        expect(optionError({ ip: IP, [name]: Object.assign(circular(), incomplete) }).message).toMatch(
          new RegExp(`^${name}: expected`),
        );
      }
      for (const value of NO_OBJECTS) {
        expect(optionError({ ip: IP, [name]: value }).message).toMatch(new RegExp(`^${name}: expected`));
      }
    },
  );

  test('requires a transport when there are other members', () => {
    expect(optionError({ ip: IP, members: [IP, 'b:1'] }).message).toMatch(/^transport\b/);
  });

  test.each(['peers', 'revision', 'toString'])(
    'rejects the unknown option %s and lists the valid ones',
    (name) => {
      const { message } = optionError({ ip: IP, [name]: 5 });
      expect(message).toContain(`RaftNode has no option "${name}"`);
      for (const known of [
        ...TIMES,
        'ip',
        'members',
        'transport',
        'store',
        'preset',
        'rules',
        'bootstrap',
        'rejoin',
        'clock',
        'random',
      ])
        expect(message).toContain(known);
    },
  );

  test.each([
    ['ips', 'ip'],
    ['leaderTimeout', 'leaderTimeoutMs'],
    ['heartbeat', 'heartbeatMs'],
    ['Members', 'members'],
  ])('rejects %s and suggests %s', (name, intended) => {
    expect(optionError({ ip: IP, [name]: 5 }).message).toContain(`did you mean "${intended}"?`);
  });
});

test.each([undefined, null, 5, 'a:1', true, () => {}])('options must be an object, not %s', (options) => {
  expect(optionError(options).message).toMatch(/^options: expected an object/);
});

test('resolveOptions() returns valid options unchanged', () => {
  const given = {
    ip: IP,
    members: [IP, 'b:1'],
    transport: new MemoryNetwork().transport(),
    store: new MemoryStore(),
    rules: 'nacos' as RulesName,
    bootstrap: true,
    rejoin: 'strict' as const,
    clock: { ...systemClock },
    random: () => 0.5,
  };
  const { timing: _, ...resolved } = resolveOptions({ preset: 'wan', ...given });
  for (const [name, value] of Object.entries(given))
    expect(resolved[name as keyof typeof resolved]).toBe(value);
});

describe('the registry option', () => {
  const BOUNDS = Object.keys(REGISTRY_LIMITS) as (keyof RegistryLimits)[];

  test('is disabled by default', () => {
    for (const registry of [undefined, false])
      expect(resolveOptions({ ip: IP, registry: registry as false }).registry).toBeUndefined();
    expect(resolveOptions({ ip: IP, registry: true }).registry).toEqual(REGISTRY_LIMITS);
  });

  test.each(BOUNDS)('accepts a custom %s and keeps the defaults for the other limits', (name) => {
    expect(resolveOptions({ ip: IP, registry: { [name]: 1 } }).registry).toEqual({
      ...REGISTRY_LIMITS,
      [name]: 1,
    });
    for (const wrong of [0, -1, 1.5, '1', null, 2 ** 53])
      expect(optionError({ ip: IP, registry: { [name]: wrong } }).message).toMatch(
        new RegExp(`^registry\\.${name}: expected`),
      );
  });

  test('rejects a maxKeyLength or maxValueLength that exceeds what the wire format allows', () => {
    for (const [name, most] of [
      ['maxKeyLength', MAX_KEY_LENGTH],
      ['maxValueLength', MAX_VALUE_LENGTH],
    ] as const) {
      expect(resolveOptions({ ip: IP, registry: { [name]: most } }).registry).toMatchObject({ [name]: most });
      expect(optionError({ ip: IP, registry: { [name]: most + 1 } }).message).toMatch(
        new RegExp(`^registry\\.${name}`),
      );
    }
  });

  test("lowers maxMessageSize to fit the transport's byte limit, assuming three bytes per character", () => {
    const transport: Transport = {
      start: async () => {},
      request: async () => ({}),
      stop: async () => {},
      maxRequestBytes: 6_074,
    };
    const { registry } = resolveOptions({ ip: IP, registry: true, transport });
    expect(registry).toEqual({ ...REGISTRY_LIMITS, maxMessageSize: 1_000 });
  });

  test('rejects a limit with an unknown name', () => {
    expect(optionError({ ip: IP, registry: { maxKeys: 1 } }).message).toMatch(
      /^registry has no option "maxKeys"/,
    );
  });

  test.each([null, 1, 'true', () => {}])('must be a boolean or an object of limits, not %s', (registry) => {
    expect(optionError({ ip: IP, registry }).message).toMatch(/^registry: expected/);
  });

  test('cannot be combined with the Nacos rules, or with a store that lacks fold()', () => {
    expect(optionError({ ip: IP, registry: true, rules: 'nacos' }).message).toMatch(/^registry: expected/);
    const store = { open: () => {}, save: () => {}, close: () => {} };
    expect(optionError({ ip: IP, registry: true, store }).message).toMatch(/^store: expected/);
  });

  test('lets a node without a member list join as an observer', () => {
    const transport = new MemoryNetwork().transport();
    const { members } = resolveOptions({ ip: IP, members: [], registry: true, transport });
    expect(members).toEqual([{ ip: IP, observer: true }]);
    expect(optionError({ ip: IP, members: [], transport }).message).toMatch(/^members: expected/);
  });
});

test.each([null, 0, 'true', {}])(
  'releaseOnDisconnect must be true or false, not %s',
  (releaseOnDisconnect) => {
    expect(optionError({ ip: IP, releaseOnDisconnect }).message).toMatch(
      /^releaseOnDisconnect: expected true or false/,
    );
  },
);

test('releaseOnDisconnect cannot be combined with the Nacos rules', () => {
  const options = { ip: IP, rules: 'nacos', releaseOnDisconnect: true };
  expect(optionError(options).message).toMatch(/^releaseOnDisconnect: expected false with rules: 'nacos'/);
  expect(resolveOptions({ ip: IP, rules: 'nacos', releaseOnDisconnect: false }).rules).toBe('nacos');
});

test.each([null, 0, 'true', {}])('sendBeatOnly must be true or false, not %s', (sendBeatOnly) => {
  expect(optionError({ ip: IP, sendBeatOnly }).message).toMatch(/^sendBeatOnly: expected/);
});

test.each(['readmit', 'requireElectable'])('%s must be a boolean, not a string', (name) => {
  expect(optionError({ ip: IP, [name]: 'false' }).message).toBe(
    `${name}: expected true or false, got "false"`,
  );
});

describe('the nacosDatums option', () => {
  const METHODS = ['open', 'write', 'remove', 'close'];
  const storeWithout = (missing?: string) =>
    Object.fromEntries(METHODS.filter((name) => name !== missing).map((name) => [name, () => {}]));

  test('must implement every method of NacosDatumStore', () => {
    const nacosDatums = storeWithout() as never;
    expect(resolveOptions({ ip: IP, rules: 'nacos', nacosDatums }).nacosDatums).toBe(nacosDatums);
    expect(resolveOptions({ ip: IP, rules: 'nacos' }).nacosDatums).toBeNull();
    for (const name of METHODS)
      expect(optionError({ ip: IP, rules: 'nacos', nacosDatums: storeWithout(name) }).message).toMatch(
        /^nacosDatums: expected/,
      );
  });

  test('requires the Nacos rules', () => {
    expect(optionError({ ip: IP, nacosDatums: storeWithout() }).message).toMatch(/^nacosDatums: expected/);
  });
});

test.each([
  ['lan', 500],
  [undefined, 500],
] as const)('the %s preset has an election timeout of %i ms', (preset, leaderTimeoutMs) => {
  expect(resolveOptions({ ip: IP, ...(preset === undefined ? {} : { preset }) }).timing).toMatchObject({
    leaderTimeoutMs,
  });
});

test.each([
  [
    { transport: { start() {}, request() {} } },
    'transport: expected a Transport, got an object without stop()',
  ],
  [{ transport: { stop() {} } }, 'transport: expected a Transport, got an object without start(), request()'],
  [{ transport: 'http' }, 'transport: expected a Transport, got "http"'],
  [{ store: { open() {}, close() {} } }, 'store: expected a RaftStore, got an object without save()'],
])('the error for %j says what is missing', (options, message) => {
  expect(() => new RaftNode({ ip: 'a', ...(options as object) })).toThrow(message);
});
