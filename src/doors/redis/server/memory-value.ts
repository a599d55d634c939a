/** Sizes as Redis's settings take them, such as `32mb`. */

const UNITS: Readonly<Record<string, number>> = {
  '': 1,
  b: 1,
  k: 1_000,
  kb: 1_024,
  m: 1_000_000,
  mb: 1_048_576,
  g: 1_000_000_000,
  gb: 1_073_741_824,
};

export function parseMemory(text: string): number | undefined {
  const match = /^(\d{1,15})([a-z]*)$/.exec(text.toLowerCase());
  const unit = match === null ? undefined : UNITS[match[2] as string];
  return match === null || unit === undefined ? undefined : Number(match[1]) * unit;
}
