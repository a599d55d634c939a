/** The seeds of a random test. SEED names the first, and SEEDS how many. */
export function seedsToRun(usualCount: number): number[] {
  const { SEED = 1, SEEDS = usualCount } = process.env;
  return Array.from({ length: Number(SEEDS) }, (_, i) => Number(SEED) + i);
}
