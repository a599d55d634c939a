import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';

/** Whether the store of a data folder has nothing but sorted files. */
export function isConverted(dataFolder: string, store = 'store'): boolean {
  const others = readdirSync(join(dataFolder, store)).filter((name) => !/\.(run|edits|reserve|new)$/.test(name));
  return others.join() === 'manifest';
}

/** A digest of each file and folder below this one, but for those that last only while a node runs. */
export function digestsOf(folder: string): Record<string, string> {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' }).filter(
    (name) => !/lock|admin-token/.test(name),
  );
  const digestOf = (path: string): string =>
    statSync(path).isFile() ? createHash('sha1').update(readFileSync(path)).digest('hex') : 'no file';
  return Object.fromEntries(names.map((name) => [name, digestOf(join(folder, name))]));
}

type Fault =
  'KILL_AT_CHANGE' | 'UNREADABLE_LMDB' | 'FREE_BYTES' | 'FULL_UNTIL_FREED' | 'WITHOUT_LMDB' | 'NO_SORTED_FILES';

/** The environment of a command with these faults (conversion-faults.cjs). */
export function withFaults(faults: Partial<Record<Fault, string | number>>): Record<string, string> {
  return {
    NODE_OPTIONS: `--require=${join(import.meta.dirname, 'conversion-faults.cjs')}`,
    ...Object.fromEntries(Object.entries(faults).map(([name, value]) => [name, String(value)])),
  };
}
