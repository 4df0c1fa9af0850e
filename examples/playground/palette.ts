/** Looks up a theme color by name, for canvas drawing. */
export type Palette = (name: string) => string;

/** Reads colors from CSS variables, and caches them until the color scheme changes. */
export function newPalette(): Palette {
  const known = new Map<string, string>();
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => known.clear());
  return (name) => {
    const colour =
      known.get(name) ?? getComputedStyle(document.documentElement).getPropertyValue(`--${name}`);
    known.set(name, colour);
    return colour;
  };
}
