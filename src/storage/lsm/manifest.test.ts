import { expect, test } from 'vitest';
import { changeOf, filesOf, RECORDS_FIRST, runOf, type StoredFile, type Stripe, withFlushed } from './layout.ts';
import { ManifestEncoder } from './manifest.ts';

const STRIPES = 2_000;
const AMOUNT = { bytes: 10, rawBytes: 10, entries: 1 };

const boundOf = (at: number): string => (at === 0 ? '' : at === STRIPES ? RECORDS_FIRST : `${at}`.padStart(4, '0'));
const rangeOf = (at: number) => ({ lo: boundOf(at), hi: boundOf(at + 1) });

function fileOf(job: number, at: number): StoredFile {
  return { name: `${job}-${at}.run`, bytes: 20, indexAt: 10, rootAt: 15, largestBytes: 10, extents: [rangeOf(at)] };
}

function encoded(encoder: ManifestEncoder, stripes: readonly Stripe[]): Buffer {
  return encoder.encode({ nextJob: 99, stripes, records: new Map() }, [...filesOf(stripes).keys()]);
}

test('a commit looks only into stripes near its change, and gives what a fresh start would', () => {
  let looks = 0;
  let stripes: readonly Stripe[] = Array.from({ length: STRIPES }, (_, at) => {
    const runs = [runOf(rangeOf(at), fileOf(1, at), AMOUNT, 0)];
    return {
      ...rangeOf(at),
      written_ms: 0,
      get runs() {
        looks += 1;
        return runs;
      },
    };
  });
  const encoder = new ManifestEncoder();
  encoded(encoder, stripes);
  for (const at of [0, 1, 777, 778, STRIPES - 1]) {
    looks = 0;
    const file = fileOf(2, at);
    const before = stripes;
    stripes = withFlushed(before, file.extents, (stripe) => runOf(stripe, file, AMOUNT, 0), 0);
    changeOf(before, stripes).apply();
    const stored = encoded(encoder, stripes);
    expect(looks).toBeLessThan(100);
    expect(stored.equals(encoded(new ManifestEncoder(), stripes))).toBe(true);
  }
  expect([...filesOf(stripes)].map(([{ name }, bytes]) => name + bytes).sort()).toEqual(
    [...filesOf([...stripes])].map(([{ name }, bytes]) => name + bytes).sort(),
  );
});
