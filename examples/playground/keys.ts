/** Handlers for the shortcuts that have no button. */
export type KeyTable = Readonly<Record<string, () => void>>;

/**
 * Handles keyboard shortcuts, except for keys that the focused field needs. If a key is not in `table`, the
 * button with that shortcut is clicked.
 */
export function listenForKeys(table: KeyTable): void {
  document.addEventListener('keydown', (event) => {
    const { target, key } = event;
    if (!(target instanceof Element) || event.ctrlKey || event.metaKey || event.altKey) return;
    const field = target.closest<HTMLInputElement | HTMLSelectElement>('input, select');
    if (key === 'Escape') field?.blur();
    if (field !== null && uses(field, key)) return;
    if (key === ' ' && target.closest('button, a, summary') !== null) return;
    const action = table[key] ?? buttonOf(key.toLowerCase());
    if (action === null) return;
    event.preventDefault();
    action();
  });
  // Remove the focus from a clicked button. Otherwise the Space key would press the button again instead of
  // toggling playback.
  document.addEventListener('click', ({ target, detail }) => {
    if (detail > 0 && target instanceof Element) target.closest('button')?.blur();
  });
}

/** Whether the input field needs this key, so that the key must not act as a shortcut. */
function uses({ type }: HTMLInputElement | HTMLSelectElement, key: string): boolean {
  if (type === 'range') return /^(Arrow|Home|End|Page)/.test(key);
  return type !== 'select-one' || !/^([a-z]|Escape)$/i.test(key);
}

function buttonOf(key: string): (() => void) | null {
  if (!/^[a-z]$/.test(key)) return null;
  const button = document.querySelector<HTMLButtonElement>(`button[aria-keyshortcuts="${key}"]`);
  return button?.checkVisibility() === true ? () => button.click() : null;
}
