import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';

/** Resolves when each of the nodes has nothing but sorted files. */
export async function untilMigrated(...dataFolders: readonly string[]): Promise<void> {
  for (const folder of dataFolders) {
    const others = () => readdirSync(join(folder, 'store')).filter((name) => !/\.(run|reserve)$/.test(name));
    // The global `expect.poll` fails once a test that runs beside this one has ended.
    await vi.waitFor(() => expect(others()).toEqual(['manifest']), { timeout: 120_000 });
  }
}

/** The environment of a node whose migration does not get past that point. */
export function stalledAt(where: 'start' | 'middle'): Record<string, string> {
  return { NODE_OPTIONS: `--require=${join(import.meta.dirname, 'stall-migration.cjs')}`, STALL_MIGRATION: where };
}
