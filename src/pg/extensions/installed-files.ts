/** The extensions and libraries that a machine has for one major version. Replication carries none of these files. */
import { readdir } from 'node:fs/promises';
import { dirname, join, parse } from 'node:path';
import { count, listOf, orNull, recordOf, text } from '../../base/shape.ts';
import type { Procedure, Rpc } from '../../cluster/transport/rpc.ts';
import type { NodeId } from '../../cluster/view.ts';
import { type Binaries, findLibraries } from '../server/binaries.ts';

/** Names without suffixes, by kind; null where the folder was not found. */
export interface InstalledFiles {
  readonly extension: readonly string[] | null;
  readonly library: readonly string[] | null;
}

const UNKNOWN: InstalledFiles = { extension: null, library: null };
const TIMEOUT_MS = 2_000;
const INSTALLED_FILES: Procedure<number, InstalledFiles> = {
  name: 'postgres.installed-files',
  argument: count,
  result: recordOf({ extension: orNull(listOf(text)), library: orNull(listOf(text)) }),
};

export const LIBRARY_SUFFIX = /\.(?:so|dylib|dll)$/;

export function serveInstalledFiles(rpc: Rpc, find: (version: number) => Promise<Binaries | undefined>): void {
  rpc.serve(INSTALLED_FILES, (version) =>
    find(version)
      .then((binaries) => (binaries === undefined ? UNKNOWN : listFiles(binaries)))
      .catch(() => UNKNOWN),
  );
}

/** Null when the node does not answer. */
export async function askInstalledFiles(rpc: Rpc, node: NodeId, version: number): Promise<InstalledFiles | null> {
  return await rpc.call(node, INSTALLED_FILES, version, TIMEOUT_MS);
}

async function listFiles(binaries: Binaries): Promise<InstalledFiles> {
  const libraries = await findLibraries(binaries);
  return {
    extension: await listExtensions(binaries),
    library: libraries === null ? null : await namesIn(libraries, LIBRARY_SUFFIX),
  };
}

/** Packages differ in where they are beside the programs, and not all have pg_config. The last place is Debian's. */
async function listExtensions({ folder, majorVersion }: Binaries): Promise<string[] | null> {
  for (const place of ['share', 'share/postgresql', 'share/pgsql', `../../../share/postgresql/${majorVersion}`]) {
    const names = await namesIn(join(dirname(folder), place, 'extension'), /\.control$/).catch(() => null);
    if (names?.includes('plpgsql')) return names;
  }
  return null;
}

async function namesIn(folder: string, suffix: RegExp): Promise<string[]> {
  return (await readdir(folder)).filter((file) => suffix.test(file)).map((file) => parse(file).name);
}
