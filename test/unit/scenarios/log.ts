type Part = 'sent' | 'heard' | 'answered';

/** A peer that sends beats in one term, while nothing else happens. */
interface Steady {
  readonly from: string;
  readonly text: string;
  sent: number;
  readonly heard: Map<string, number>;
  readonly answered: Map<string, number>;
}

/**
 * Everything that happened, one line each. With `countsBeats`, beats that change nothing are only counted, and `take` adds their sum.
 */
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

  /** Marks the present group as part of a beat. The line that describes the beat follows. */
  beat(from: string, text: string, part: Part, ips: readonly string[]): void {
    this.#beats.push({ from, text, part, ips });
  }

  /** Marks the present group as one that must be shown. */
  notable(): void {
    this.#isNotable = true;
  }

  /** Runs `happen`, and keeps its lines together. */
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
    // A beat that arrives is answered, which makes two lines. All others make one.
    const expected = this.#beats.reduce((sum, { part }) => sum + (part === 'heard' ? 2 : 1), 0);
    const isSteady = this.countsBeats && !this.#isNotable && expected > 0 && this.#group.length === expected;
    if (isSteady) this.#count();
    else this.#lines.push(...this.#group);
    this.#group = [];
  }

  /** Returns all lines since the last call, and the sums of the counted beats. */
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
