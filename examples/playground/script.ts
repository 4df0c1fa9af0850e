/** A command or comment in a scenario file. */
export interface ScriptLine {
  readonly text: string;
  readonly isNote: boolean;
  /**
   * The expected output of all commands since the previous `----` block, or null if no block
   * follows this line.
   */
  readonly expected: readonly string[] | null;
}

/**
 * Parses a scenario file, which consists of comments (`#`) and commands. The lines between `----` and the
 * next empty line are the expected output.
 */
export function readScript(text: string): readonly ScriptLine[] {
  const lines: ScriptLine[] = [];
  let expected: string[] | null = null;
  for (const line of text.replaceAll('\r', '').trimEnd().split('\n')) {
    if (line === '') expected = null;
    else if (expected !== null) expected.push(line);
    else if (line === '----') {
      expected = [];
      const last = lines.findLastIndex(({ isNote }) => !isNote);
      const command = lines[last];
      if (command !== undefined) lines[last] = { ...command, expected };
    } else lines.push({ text: line, isNote: line.startsWith('#'), expected: null });
  }
  return lines;
}
