type Part = 'sent' | 'heard' | 'answered';

/** Counts the routine heartbeats that one leader sends in one term. */
interface Steady {
  readonly from: string;
  readonly text: string;
  sent: number;
  readonly heard: Map<string, number>;
  readonly answered: Map<string, number>;
}

/** A scenario's output. With `countsBeats`, routine heartbeats are replaced by a summary line. */
export class Log {
  countsBeats = false;
  #lines: string[] = [];
  #steady = new Map<string, Steady>();
  #isOpen = false;
  #beats: {
    readonly from: string;
    readonly text: string;
    readonly part: Part;
    readonly ips: readonly string[];
  }[] = [];
  #group: string[] = [];
  #isNotable = false;

  say(line: string): void {
    (this.#isOpen ? this.#group : this.#lines).push(line);
  }

  /** Marks the output lines of the current event as heartbeat traffic. */
  beat(from: string, text: string, part: Part, ips: readonly string[]): void {
    this.#beats.push({ from, text, part, ips });
  }

  /** Keeps the output lines of the current event from being replaced by a heartbeat summary. */
  notable(): void {
    this.#isNotable = true;
  }

  /** Runs the callback `happen`, and treats the lines that it logs as one group. */
  group(happen: () => void): void {
    if (this.#isOpen) {
      happen();
      return;
    }
    this.#isOpen = true;
    this.#beats = [];
    this.#isNotable = false;
    happen();
    this.#isOpen = false;
    // Receiving a heartbeat logs two lines: the request and the reply. Every other step of a heartbeat logs
    // one line.
    const expected = this.#beats.reduce((sum, { part }) => sum + (part === 'heard' ? 2 : 1), 0);
    const isSteady = this.countsBeats && !this.#isNotable && expected > 0 && this.#group.length === expected;
    if (isSteady) this.#count();
    else this.#lines.push(...this.#group);
    this.#group = [];
  }

  /** Returns the lines logged since the last call, followed by the heartbeat summaries. */
  take(): readonly string[] {
    const lines = [...this.#lines, ...[...this.#steady.values()].map(steadyText)];
    this.#lines = [];
    this.#steady = new Map();
    return lines;
  }

  #count(): void {
    for (const { from, text, part, ips } of this.#beats) {
      const key = `${from} ${text}`;
      const steady = this.#steady.get(key) ?? { from, text, sent: 0, heard: new Map(), answered: new Map() };
      this.#steady.set(key, steady);
      if (part === 'sent') {
        steady.sent++;
        for (const ip of ips) steady.heard.set(ip, steady.heard.get(ip) ?? 0);
      } else for (const ip of ips) steady[part].set(ip, (steady[part].get(ip) ?? 0) + 1);
    }
  }
}

function steadyText({ from, text, sent, heard, answered }: Steady): string {
  const ips = [...new Set([...heard.keys(), ...answered.keys()])].toSorted();
  const each = ips.map((ip) => `${ip} heard ${heard.get(ip) ?? 0}, answered ${answered.get(ip) ?? 0}`);
  return `     ${from} ${text} x${sent}: ${each.join('; ')}`;
}
