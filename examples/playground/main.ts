import type { Selection } from './choices.ts';
import { Circle } from './circle.ts';
import { part, write } from './dom.ts';
import { Live } from './live.ts';
import { LiveControls, leaderText } from './live-controls.ts';
import { newPalette } from './palette.ts';
import { Panel } from './panel.ts';
import { Player } from './player.ts';
import { fromHash, IPS, NEW_RUN, type Run, toHash, type Verb } from './run.ts';
import { ScenarioShow } from './scenario.ts';
import { SCENARIO_NAMES, scenarioText } from './scenario-files.ts';
import { ScenarioPanel } from './scenario-panel.ts';
import type { Show } from './show.ts';
import { onClick, Transport } from './transport.ts';

/** The debounce delay for URL updates, in ms. */
const LINK_MS = 100;
/** How long the page confirms that the link was copied, in ms. */
const COPIED_MS = 2_000;

let selection: Selection = null;
let scenarioName: string | null = null;
let soughtAt: number | null = null;
let linkTimer: ReturnType<typeof setTimeout> | undefined;

const player = new Player<Live | ScenarioShow>(new Live(NEW_RUN), {
  draw,
  paused: keepLink,
  failed: (error) => write(part('notice', HTMLElement), `Something went wrong: ${String(error)}`),
});
const circle = new Circle(part('circle', SVGSVGElement), select);
const panel = new Panel(act, select);
const live = new LiveControls(newPalette(), { open: (run) => openRun({ ...NEW_RUN, ...run }), seek });
const transport = new Transport({
  toggle,
  pauseAndRun: (work) => {
    pause();
    withShow(work);
  },
  select,
  speed: (speed) => {
    if (player.show instanceof Live) player.show.speed = speed;
  },
});
const scenarios = new ScenarioPanel(openScenario, (commands) =>
  withShow((show) => (show instanceof ScenarioShow ? show.goTo(commands) : Promise.resolve())),
);

// ---- Opening

function openRun(run: Run): void {
  const show = new Live(run);
  show.speed = transport.speed;
  open(show);
  live.opened(run);
  const lastTarget = run.actions.at(-1)?.target;
  if (lastTarget !== undefined && IPS.includes(lastTarget)) select({ type: 'peer', id: lastTarget });
  void player.do(async () => {
    if (run.until === null) {
      await show.goToFirstLeader();
      player.isPlaying = !matchMedia('(prefers-reduced-motion: reduce)').matches;
    } else await show.goTo(run.until);
    keepLink();
  });
}

function openScenario(text: string, name: string | null): void {
  scenarioName = name;
  const show = new ScenarioShow(text);
  open(show);
  scenarios.opened(name);
  void player.do(() => show.step()).then(keepLink);
}

function open(show: Live | ScenarioShow): void {
  select(null);
  player.open(show);
  const isLive = show instanceof Live;
  document.body.dataset['mode'] = isLive ? 'live' : 'scenario';
  part('to-live', HTMLButtonElement).setAttribute('aria-pressed', String(isLive));
  part('to-scenarios', HTMLButtonElement).setAttribute('aria-pressed', String(!isLive));
}

function openLink(): void {
  write(part('notice', HTMLElement), '');
  const name = /^#scenario=([\w-]+)/.exec(location.hash)?.[1];
  const text = name === undefined ? null : scenarioText(name);
  if (name !== undefined && text !== null) {
    openScenario(text, name);
    return;
  }
  const run = fromHash(location.hash);
  if (run === null && location.hash.length > 1)
    write(part('notice', HTMLElement), 'This link is invalid, so a new run was started.');
  openRun(run ?? NEW_RUN);
}

/**
 * Stores the run in the URL for reloading and sharing. The update is debounced, because browsers rate-limit
 * history updates. The update also waits for the player's current task, so that the URL never reflects a
 * half-finished task.
 */
function keepLink(): void {
  clearTimeout(linkTimer);
  linkTimer = setTimeout(() => void player.do(async () => writeLink()), LINK_MS);
}

function writeLink(): void {
  const { show } = player;
  const named = scenarioName === null ? '#' : `#scenario=${scenarioName}`;
  history.replaceState(null, '', show instanceof Live ? toHash(show.run) : named);
  part('link', HTMLInputElement).value = location.href;
}

// ---- Actions

function select(chosen: Selection): void {
  selection = chosen;
  if (chosen?.type === 'message') pause();
  // Redraw the panel synchronously. A keyboard shortcut works by clicking a button, so the buttons for the
  // new selection must exist before the next key press.
  drawPanel();
  player.redraw();
}

function act(verb: Verb, target: string): void {
  // Pin the selection, so that the next shortcut targets the same node even after a failover.
  if (selection === null) select({ type: 'peer', id: target });
  withShow((show) => (show instanceof Live ? show.act(verb, target) : Promise.resolve()));
}

/** Coalesces seeks, because the slider fires faster than the run can be replayed. */
function seek(at: number): void {
  pause();
  const isAsked = soughtAt !== null;
  soughtAt = at;
  if (isAsked) return;
  withShow((show) => {
    const sought = soughtAt;
    soughtAt = null;
    return show instanceof Live && sought !== null ? show.goTo(sought) : Promise.resolve();
  });
}

function withShow(work: (show: Show) => Promise<void>): void {
  void player.do(() => work(player.show)).then(keepLink);
}

function pause(): void {
  player.isPlaying = false;
}

function toggle(): void {
  player.isPlaying = !player.isPlaying;
  player.redraw();
  if (!player.isPlaying) withShow(async () => {});
}

// ---- Drawing

function draw(): void {
  const { show, isPlaying } = player;
  const { picture } = show;
  circle.draw(picture, selection);
  drawPanel();
  write(part('now', HTMLElement), `${(picture.now / 1_000).toFixed(3)} s`);
  write(part('leader', HTMLElement), leaderText(picture));
  transport.draw(isPlaying);
  if (show instanceof Live) live.draw(show);
  else scenarios.draw(show);
}

function drawPanel(): void {
  const { show, isPlaying } = player;
  panel.draw(selection, show.picture, show instanceof Live, isPlaying);
}

// ---- Start

onClick('to-live', () => openRun(NEW_RUN));
onClick('to-scenarios', () => {
  const name = SCENARIO_NAMES.includes('stalled') ? 'stalled' : (SCENARIO_NAMES[0] ?? '');
  openScenario(scenarioText(name) ?? '', name);
});
onClick('copy', () => {
  void player.do(async () => {
    writeLink();
    const text = part('copied', HTMLElement);
    try {
      await navigator.clipboard.writeText(location.href);
      write(text, 'Copied');
    } catch {
      // The browser denied clipboard access.
      part('link', HTMLInputElement).select();
      write(text, 'Selected');
    }
    setTimeout(() => write(text, ''), COPIED_MS);
  });
});
new ResizeObserver(() => player.redraw()).observe(document.body);
matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => player.redraw());
addEventListener('hashchange', openLink);
openLink();
