import { set, svg, write } from './dom.ts';
import { modeText, type PeerView, type Picture } from './picture.ts';

export interface Point {
  readonly x: number;
  readonly y: number;
}

/** The radius of a node. */
export const PEER_R = 31;
/** The radius of a node's lease arc. */
const ARC_R = 40;
/** The radius of a node's click target. */
const HIT_R = 48;

/**
 * Draws a node, with an arc that shows how much longer its lease lasts, or how much longer it withholds
 * votes.
 */
export class PeerMark {
  readonly element: SVGGElement;
  readonly #arc = svg('circle', { class: 'arc', r: ARC_R, pathLength: 100, transform: 'rotate(-90)' });
  readonly #name = svg('text', { class: 'name', y: 3 });
  readonly #term = svg('text', { class: 'term', y: 19 });
  readonly #mode = svg('text', { class: 'mode' });
  readonly #answer = svg('text', { class: 'answer' });

  /** @param isHigh Whether to put the label above the node, where it does not cover the node's links. */
  constructor(ip: string, { x, y }: Point, isHigh: boolean, select: () => void) {
    set(this.#mode, { y: isHigh ? -HIT_R - 19 : HIT_R + 13 });
    set(this.#answer, { y: isHigh ? -HIT_R - 6 : HIT_R + 26 });
    this.element = svg('g', {
      class: 'peer',
      tabindex: 0,
      role: 'button',
      transform: `translate(${x} ${y})`,
    });
    write(this.#name, ip);
    this.element.append(
      svg('circle', { class: 'hit', r: HIT_R }),
      svg('circle', { class: 'rail', r: ARC_R }),
      this.#arc,
      svg('circle', { class: 'body', r: PEER_R }),
      svg('path', { class: 'bars', d: 'M-4 -25v10M4 -25v10' }),
      ...[this.#name, this.#term, this.#mode, this.#answer],
    );
    this.element.addEventListener('click', select);
    this.element.addEventListener('keydown', (event) => {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      event.stopPropagation();
      select();
    });
  }

  draw(peer: PeerView, picture: Picture, isSelected: boolean): void {
    const { leaseMs, leaderTimeoutMs } = picture;
    const { ip, mode, term, isPaused, isLeader, leaseLeftMs, boundMs } = peer;
    const text = modeText(peer, picture);
    const share = leaseLeftMs > 0 ? leaseLeftMs / leaseMs : boundMs / leaderTimeoutMs;
    const arc = mode === 'down' && boundMs === 0 ? 0 : Math.min(100, share * 100);
    set(this.element, {
      'data-mode': mode,
      'data-stopped': String(isPaused),
      'data-leads': String(isLeader),
      'aria-pressed': String(isSelected),
      'aria-label': `${ip}: ${text}, term ${term}, isLeader() ${isLeader}`,
    });
    set(this.#arc, {
      'stroke-dasharray': `${arc.toFixed(2)} 200`,
      class: leaseLeftMs > 0 ? 'arc lease' : 'arc',
    });
    write(this.#term, mode === 'down' ? '' : `t${term}`);
    write(this.#mode, text);
    write(this.#answer, mode === 'down' ? '' : `isLeader() ${isLeader}`);
  }
}
