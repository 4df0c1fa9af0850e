// Records a failover of three real nodes on virtual time, and draws it for the README: node test/docs/draw-failover.ts
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { RaftNode } from '../../src/index.ts';
import { Network, TestTransport } from '../support/virtual/network.ts';
import { World } from '../support/virtual/time.ts';

const MEMBERS = ['a', 'b', 'c'];
const CRASH_MS = 4_300;
const END_MS = 13_500;

interface Leadership {
  readonly node: string;
  readonly token: number;
  readonly at: number;
}

/** Times are in ms since the first job started. */
interface Recording {
  readonly first: Leadership;
  readonly second: Leadership;
  readonly leaseEnd: number;
  readonly heartbeats: readonly { readonly node: string; readonly at: number }[];
}

async function record(): Promise<Recording> {
  const world = new World();
  const network = new Network(world);
  const jobs: Leadership[] = [];
  let origin = 0;
  const processes = MEMBERS.map((ip) => {
    const clock = world.host();
    const transport = new TestTransport(network, clock);
    const raft = new RaftNode({
      ip,
      members: MEMBERS,
      preset: 'service',
      transport,
      clock,
      random: () => 0.5,
    });
    void raft.start();
    void raft.whileLeader(({ fencingToken }) => {
      origin ||= world.now;
      jobs.push({ node: ip, token: fencingToken, at: world.now - origin });
    });
    return { raft, clock };
  });
  await world.until(() => jobs.length > 0, 60_000);
  await world.advance(CRASH_MS);
  const leader = processes.find(({ raft }) => raft.isLeader());
  assert(leader, 'no leader was elected');
  const leaseEnd = CRASH_MS + (leader.raft.metrics().leaseLeftMs ?? 0);
  leader.clock.stall();
  network.detach(leader.raft.ip);
  await world.advance(END_MS - CRASH_MS);

  const [first, second] = jobs;
  assert(
    first && second && jobs.length === 2 && leaseEnd < second.at,
    'expected one failover without overlap',
  );
  const heartbeats = network.answered
    .filter(({ request }) => request.type === 'beat')
    .map(({ from, at }) => ({ node: from, at: at - origin }));
  return { first, second, leaseEnd, heartbeats };
}

const x = (ms: number): number => Math.round(80 + (ms / END_MS) * 700);
const y = (node: string): number => 88 + MEMBERS.indexOf(node) * 42;

function text(left: number, middle: number, content: string, style = ''): string {
  return `<text x="${left}" y="${middle + 5}" class="${style}">${content}</text>`;
}

function bar(node: string, from: number, to: number, style: string, label: string): string {
  const box = `<rect x="${x(from)}" y="${y(node) - 14}" width="${x(to) - x(from)}" height="28" class="${style}"/>`;
  return box + text(x((from + to) / 2), y(node), label, `center on-${style}`);
}

function marker(ms: number, label: string): string {
  return `<path d="M${x(ms)} 64V194" class="marker"/>${text(x(ms), 53, label, 'center')}`;
}

function draw({ first, second, leaseEnd, heartbeats }: Recording): string {
  const seconds = ((second.at - CRASH_MS) / 1_000).toFixed(1);
  const ticks = Array.from({ length: Math.ceil(END_MS / 2_000) }, (_, index) => index * 2);
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" width="800" height="228" viewBox="0 0 800 228" font-family="sans-serif" font-size="13">',
    `<title>Node ${first.node} crashes, and node ${second.node} takes over ${seconds} s later</title>`,
    '<style>text{fill:#1f2328}.center{text-anchor:middle}.title{font-weight:bold}circle{fill:#0969da}path{stroke:#d0d7de}',
    '.marker{stroke:#57606a;stroke-dasharray:3}.leader{fill:#1a7f37}.on-leader{fill:#fff}.lease{fill:#ffebe9}</style>',
    '<rect x=".5" y=".5" width="799" height="227" rx="6" fill="#fff" stroke="#d0d7de"/>',
    text(16, 22, "Failover with preset: 'service' (simulated network)", 'title'),
    `<circle cx="645" cy="22" r="4"/>${text(656, 22, 'heartbeat received')}`,
    ...MEMBERS.map(
      (node) => `${text(16, y(node), `node ${node}`)}<path d="M${x(0)} ${y(node)}H${x(END_MS)}"/>`,
    ),
    bar(first.node, first.at, CRASH_MS, 'leader', `runs the job, token ${first.token}`),
    bar(first.node, CRASH_MS, leaseEnd, 'lease', 'down; its lease runs out'),
    bar(second.node, second.at, END_MS, 'leader', `runs the job, token ${second.token}`),
    marker(CRASH_MS, `node ${first.node} crashes`),
    marker(second.at, `node ${second.node} is elected ${seconds} s later`),
    ...heartbeats.map(({ node, at }) => `<circle cx="${x(at)}" cy="${y(node)}" r="4"/>`),
    ...ticks.map((tick) => text(x(tick * 1_000), 208, `${tick} s`, 'center')),
    '</svg>\n',
  ].join('\n');
}

writeFileSync(new URL('../../src/docs/failover.svg', import.meta.url), draw(await record()));
