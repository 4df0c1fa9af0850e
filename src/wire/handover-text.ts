/** The first sentence of a leader's health text during a handover. The page recognizes it. */
export function handoverHeadline(ip: string): string {
  return `${ip} is handing over leadership`;
}
