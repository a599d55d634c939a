/** Reads and writes the table that ends sim/mutations.md. */

/** What catches a mutation: a seed and the rule that it breaks, or no seed and the name of a test. */
export interface Catch {
  readonly seed: number | null;
  readonly rule: string;
}

const HEAD = '| mutation | seed | broken rule |\n|---|---:|---|\n';
const ROW = /^\| `(.+?)` \| (?:(\d+) )?\| (.+) \|$/gm;

export function catchesOf(page: string): Map<string, Catch> {
  const catches = new Map<string, Catch>();
  for (const [, name = '', seed, rule = ''] of page.matchAll(ROW))
    catches.set(name, { seed: seed === undefined ? null : Number(seed), rule });
  return catches;
}

export function rowOf(name: string, { seed, rule }: Catch): string {
  return `| \`${name}\` | ${seed === null ? '' : `${seed} `}| ${rule} |`;
}

/** The page with a new table, in the order of `names`. The row of a mutation that is not among them goes. */
export function withCatches(page: string, names: readonly string[], catches: ReadonlyMap<string, Catch>): string {
  const rows = names.flatMap((name) => {
    const found = catches.get(name);
    return found === undefined ? [] : [`${rowOf(name, found)}\n`];
  });
  return page.slice(0, page.indexOf(HEAD)) + HEAD + rows.join('');
}
