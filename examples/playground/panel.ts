import { type Choice, choicesFor, type Selection, selectedPeer } from './choices.ts';
import { html, part, write } from './dom.ts';
import { isInFlight, type MessageView, modeText, type PeerView, type Picture } from './picture.ts';
import type { Verb } from './run.ts';

/** Shows the selection's details and available actions. */
export class Panel {
  readonly #title = part('selected', HTMLElement);
  readonly #facts = part('facts', HTMLElement);
  readonly #choices = part('choices', HTMLElement);
  readonly #others = part('others', HTMLElement);
  readonly #act: (verb: Verb, target: string) => void;
  readonly #select: (selection: Selection) => void;
  #shownChoices = '';
  #shownOthers = '';

  constructor(act: (verb: Verb, target: string) => void, select: (selection: Selection) => void) {
    this.#act = act;
    this.#select = select;
  }

  draw(selection: Selection, picture: Picture, canAct: boolean, isPlaying: boolean): void {
    const message = picture.messages.find(
      ({ number }) => selection?.type === 'message' && String(number) === selection.id,
    );
    const peer = selectedPeer(selection, picture);
    write(this.#title, titleOf(selection, peer, message));
    write(this.#facts, factsOf(peer, message, picture));
    const choices = canAct ? choicesFor(selection, picture) : [];
    this.#drawChoices(message === undefined || isInFlight(message, picture.now) ? choices : choices.map(off));
    this.#drawOthers(peer, picture, canAct, isPlaying);
  }

  #drawChoices(choices: readonly Choice[]): void {
    const shown = JSON.stringify(choices);
    if (shown === this.#shownChoices) return;
    this.#shownChoices = shown;
    const focused = document.activeElement?.getAttribute('data-choice');
    this.#choices.replaceChildren(
      ...choices.map((choice, at) => {
        const { key, label, verb, target, isDisabled, isOn } = choice;
        const button = html('button', { type: 'button', 'data-choice': String(at) }, label);
        if (key !== '') {
          button.setAttribute('aria-keyshortcuts', key);
          button.append(' ', html('kbd', { 'aria-hidden': 'true' }, key.toUpperCase()));
        }
        button.disabled = isDisabled;
        if (isOn !== null) button.setAttribute('aria-pressed', String(isOn));
        button.addEventListener('click', () => this.#act(verb, target));
        return button;
      }),
    );
    if (focused != null) this.#choices.querySelector<HTMLElement>(`[data-choice="${focused}"]`)?.focus();
  }

  /**
   * Lists the node's links, so that they can be selected with the keyboard. While playback is paused, also
   * lists the in-flight messages.
   */
  #drawOthers(peer: PeerView | null, picture: Picture, canAct: boolean, isPlaying: boolean): void {
    const links = canAct && peer !== null ? linksOf(peer.ip, picture) : [];
    const messages = isPlaying ? [] : picture.messages.filter((message) => isInFlight(message, picture.now));
    const shown = JSON.stringify([links, messages.map(({ number }) => number)]);
    if (shown === this.#shownOthers) return;
    this.#shownOthers = shown;
    const toButton = (text: string, selection: Selection): HTMLElement => {
      const button = html('button', { type: 'button', class: 'small' }, text);
      button.addEventListener('click', () => this.#select(selection));
      return button;
    };
    this.#others.replaceChildren(
      ...links.map((id) => toButton(`link ${id.replace('-', ' – ')}`, { type: 'link', id })),
      ...messages.map(({ number, from, to, text }) =>
        toButton(`${from} → ${to} ${text}`, { type: 'message', id: String(number) }),
      ),
    );
  }
}

function off(choice: Choice): Choice {
  return { ...choice, isDisabled: true };
}

function linksOf(ip: string, { peers }: Picture): readonly string[] {
  return peers.filter((other) => other.ip !== ip).map((other) => [ip, other.ip].sort().join('-'));
}

function titleOf(selection: Selection, peer: PeerView | null, message: MessageView | undefined): string {
  if (selection === null) return peer === null ? 'No leader' : `Leader ${peer.ip}`;
  if (selection.type === 'message')
    return message === undefined ? 'Earlier message' : `${message.from} → ${message.to}: ${message.text}`;
  return selection.type === 'peer' ? `Node ${selection.id}` : `Link ${selection.id.replace('-', ' – ')}`;
}

function factsOf(peer: PeerView | null, message: MessageView | undefined, picture: Picture): string {
  const { now } = picture;
  if (message !== undefined) {
    if (message.lostAt <= now) return 'Dropped.';
    const left = message.arrivesAt - now;
    return left > 0 ? `Arrives in ${left.toFixed(1)} ms.` : 'Delivered.';
  }
  if (peer === null) return 'Select a node, link or message.';
  const { ip, mode, term, voteFor, leader, leaseLeftMs, boundTo, boundMs } = peer;
  if (mode === 'down') return 'The process is down. Its stored state is intact.';
  const facts = [modeText(peer, picture), `term ${term}`, `vote: ${voteFor ?? 'none'}`];
  if (leader !== ip) facts.push(`leader: ${leader ?? 'none'}`);
  if (leaseLeftMs > 0 && Number.isFinite(leaseLeftMs))
    facts.push(`lease expires in ${leaseLeftMs.toFixed(0)} ms`);
  if (boundTo !== null) facts.push(`will not replace ${boundTo} for ${boundMs.toFixed(0)} ms`);
  return facts.join(' · ');
}
