import { find, show } from './dom.ts';

/** A failure stays longer, because it asks the user to do something. A pending request ends with a result. */
const DURATIONS_MS = { good: 8_000, bad: 60_000 };

let timer: ReturnType<typeof setTimeout> | undefined;

/** Shows the state of an action. A result expires, because it would later be mistaken for news. */
export function showResult(text: string, kind: 'pending' | 'good' | 'bad'): void {
  clearTimeout(timer);
  find('toast').className = `toast ${kind}`;
  show('result', text);
  if (kind !== 'pending') timer = setTimeout(dismiss, DURATIONS_MS[kind]);
}

function dismiss(): void {
  show('result');
}

find('dismiss').addEventListener('click', dismiss);
