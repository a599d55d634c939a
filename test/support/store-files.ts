import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { silentLogger } from '../../src/base/log.ts';
import { END } from '../../src/migrations/lmdb/progress.ts';
import { openStore } from '../../src/node/open-store.ts';

/** Whether the store of a data folder has nothing but sorted files. */
export function isConverted(dataFolder: string, store = 'store'): boolean {
  const others = readdirSync(join(dataFolder, store)).filter((name) => !/\.(run|edits|reserve|new)$/.test(name));
  return others.join() === 'manifest';
}

/** All entries of a store that no node has open. One in LMDB is converted first. */
export async function entriesOf(folder: string): Promise<[string, Buffer][]> {
  const { store } = await openStore(folder, false, silentLogger);
  const entries: [string, Buffer][] = [];
  store.scan('', END, false, (key, value) => entries.push([key, Buffer.from(value)]) > 0);
  await store.close();
  return entries;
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

type Fault = 'KILL_AT_CHANGE' | 'UNREADABLE_LMDB' | 'FREE_BYTES';

/** The environment of a command with these faults (conversion-faults.cjs). */
export function withFaults(faults: Partial<Record<Fault, string | number>>): Record<string, string> {
  return {
    NODE_OPTIONS: `--require=${join(import.meta.dirname, 'conversion-faults.cjs')}`,
    ...Object.fromEntries(Object.entries(faults).map(([name, value]) => [name, String(value)])),
  };
}
