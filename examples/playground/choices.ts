import { leaderOf, type PeerView, type Picture } from './picture.ts';
import type { Verb } from './run.ts';

/**
 * The user's selection: a node (such as `a`), a link (such as `a-b`) or a message number. If the selection is
 * null, the page shows whichever node is the leader.
 */
export type Selection = { readonly type: 'peer' | 'link' | 'message'; readonly id: string } | null;

/** An action that the user can perform on the selected node, link or message. */
export interface Choice {
  /** The keyboard shortcut, or an empty string. */
  readonly key: string;
  readonly label: string;
  readonly verb: Verb;
  readonly target: string;
  readonly isDisabled: boolean;
  /** The state of a toggle, or null for a plain button. */
  readonly isOn: boolean | null;
}

export function choicesFor(selection: Selection, picture: Picture): readonly Choice[] {
  if (selection?.type === 'link') return linkChoices(selection.id, picture);
  if (selection?.type === 'message')
    return [choice('x', 'Drop', 'drop', selection.id), choice('d', 'Delay', 'delay', selection.id)];
  const peer = selectedPeer(selection, picture);
  return peer === null ? [] : peerChoices(peer, picture);
}

/** Returns the selected peer, or the leader if nothing is selected. */
export function selectedPeer(selection: Selection, picture: Picture): PeerView | null {
  if (selection === null) return leaderOf(picture);
  return picture.peers.find(({ ip }) => selection.type === 'peer' && ip === selection.id) ?? null;
}

function peerChoices({ ip, mode, isPaused, isLeader }: PeerView, { faults }: Picture): readonly Choice[] {
  const isDown = mode === 'down';
  return [
    isDown ? choice('k', 'Start', 'start', ip) : choice('k', 'Kill', 'kill', ip),
    isPaused ? choice('s', 'Resume node', 'go', ip) : choice('s', 'Pause node', 'stop', ip, isDown),
    choice('r', 'Resign', 'resign', ip, !isLeader || isPaused),
    ...faultChoices(ip, faults),
  ];
}

function linkChoices(id: string, { faults }: Picture): readonly Choice[] {
  const [from = '', to = ''] = id.split('-');
  const oneWay = (a: string, b: string): Choice =>
    toggle('', `Block ${a} → ${b}`, ['cut', 'join'], `${a}_${b}`, faults.has(`cut:${a}_${b}`));
  return [...faultChoices(id, faults), oneWay(from, to), oneWay(to, from)];
}

function faultChoices(id: string, faults: ReadonlySet<string>): readonly Choice[] {
  return [
    toggle('c', 'Partition', ['cut', 'join'], id, faults.has(`cut:${id}`)),
    toggle('d', 'Delay', ['slow', 'fast'], id, faults.has(`slow:${id}`)),
    toggle('x', 'Drop', ['lossy', 'clean'], id, faults.has(`lossy:${id}`)),
  ];
}

function toggle(
  key: string,
  label: string,
  [begin, end]: readonly [Verb, Verb],
  target: string,
  isOn: boolean,
): Choice {
  return { ...choice(key, label, isOn ? end : begin, target), isOn };
}

function choice(key: string, label: string, verb: Verb, target: string, isDisabled = false): Choice {
  return { key, label, verb, target, isDisabled, isOn: null };
}
