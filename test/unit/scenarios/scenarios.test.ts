import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { rerun } from './runner.ts';

const CASES = new URL('../scenarios/cases/', import.meta.url);

/** `UPDATE=1` overwrites the expected output; review the diff afterwards. */
const UPDATES = process.env['UPDATE'] === '1';

describe('scenarios', () => {
  const names = readdirSync(CASES).filter((name) => name.endsWith('.txt'));

  test.each(names)('%s produces the expected output', (name) => {
    const file = new URL(name, CASES);
    const text = readFileSync(file, 'utf8');
    const happened = rerun(text);
    if (UPDATES) writeFileSync(file, happened);
    expect(happened).toBe(readFileSync(file, 'utf8'));
  });

  test.each(names)('%s starts with a one-line description', (name) => {
    expect(readFileSync(new URL(name, CASES), 'utf8').split('\n', 1)[0]).toMatch(/^# [A-Z].*\.$/);
  });
});
