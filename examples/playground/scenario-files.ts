/** The test suite's scenario files by name, inlined by the build. */
declare const SCENARIOS: Readonly<Record<string, string>>;

export const SCENARIO_NAMES: readonly string[] = Object.keys(SCENARIOS);

export function scenarioText(name: string): string | null {
  return Object.hasOwn(SCENARIOS, name) ? (SCENARIOS[name] ?? null) : null;
}
