import { readdirSync } from 'node:fs';
import { join } from 'node:path';

/** Whether the store of a data folder has nothing but sorted files. */
export function isConverted(dataFolder: string, store = 'store'): boolean {
  const others = readdirSync(join(dataFolder, store)).filter((name) => !/\.(run|reserve|new)$/.test(name));
  return others.join() === 'manifest';
}
