/**
 * Measures every variant once in each round, and returns each variant's samples. Every round has a new random
 * order, so that no variant always follows the same one, or coincides with periodic work.
 */
export async function alternate<Variant, Sample>(
  variants: readonly Variant[],
  rounds: number,
  measure: (variant: Variant) => Promise<Sample>,
): Promise<Sample[][]> {
  const all = variants.map((variant) => ({ variant, samples: [] as Sample[] }));
  for (let round = 0; round < rounds; round++) {
    const order = all.map((each) => ({ ...each, rank: Math.random() })).sort((a, b) => a.rank - b.rank);
    for (const { variant, samples } of order) samples.push(await measure(variant));
  }
  return all.map(({ samples }) => samples);
}
