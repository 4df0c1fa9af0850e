import { byteLength } from './history-budget.js';
import { type Document, reservedBytes } from './record-document.js';

/**
 * Decides how much of a record's `maxBytes` a document may use. Normally it leaves `reservedBytes` free. An older
 * release may have filled that reserve with history, which an upgrade must not erase. Such a record keeps its size.
 */
export class RollbackReserve {
  /**
   * The fullest document that was read. Following the size of each write instead would erode the history, because
   * evicting a whole entry frees more than is needed.
   */
  #inherited: { readonly bytes: number; readonly reserved: number } | null = null;

  onRead({ text, states }: Document, maxBytes: number): void {
    if (maxBytes === Infinity) return;
    const [bytes, reserved] = [byteLength(text), reservedBytes(states)];
    const known = this.#inherited;
    if (bytes + reserved <= maxBytes) this.#inherited = null;
    else if (known === null || bytes + reserved > known.bytes + known.reserved)
      this.#inherited = { bytes, reserved };
  }

  limitFor(states: Document['states'], maxBytes: number): number {
    const reserved = reservedBytes(states);
    const known = this.#inherited;
    const keptBytes = known === null ? 0 : known.bytes - Math.max(0, reserved - known.reserved);
    return Math.min(maxBytes, Math.max(maxBytes - reserved, keptBytes));
  }
}
