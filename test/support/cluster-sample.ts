/** The three data folders of a sample (scripts/record-cluster.ts), unpacked for nodes of this build. */
import { execFileSync } from 'node:child_process';
import { chmodSync, readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { constants, zstdDecompressSync } from 'node:zlib';
import { onTestFinished } from 'vitest';
import { freeAddresses, type NodeAddress } from '../../src/node/launch/addresses.ts';
import type { Contents } from './cluster-contents.ts';
import { StartedNodes } from './started-nodes.ts';

const FOLDER = join(import.meta.dirname, '../cluster-samples');
const ENDING = '.tar.zst';

export const SAMPLES = readdirSync(FOLDER).map((file) => basename(file, ENDING));

export interface Sample {
  readonly nodes: StartedNodes;
  readonly members: [NodeAddress, NodeAddress, NodeAddress];
  /** Holds the data folders, and `backup` if the sample has one. */
  readonly folder: string;
  /** The release that formed the cluster. */
  readonly release: number;
  /** What that release read from the cluster, before the kill or before the backup. */
  recorded(what: 'folders' | 'backup'): Contents;
}

/** Until the test ends. `flags`: of every node. */
export async function unpackSample(name: string, ...flags: readonly string[]): Promise<Sample> {
  const nodes = await StartedNodes.make('--tablets=2', '--auth=auto', ...flags);
  onTestFinished(() => nodes.close());
  const folder = dirname(nodes.dataOf(0));
  const params = { [constants.ZSTD_d_windowLogMax]: 29 };
  const input = zstdDecompressSync(readFileSync(join(FOLDER, name + ENDING)), { params });
  execFileSync('tar', ['-x', '-C', folder], { input });
  // PostgreSQL may run under another account.
  chmodSync(folder, 0o755);
  const members = (await freeAddresses(3)).slice(0, 3) as Sample['members'];
  const release = { '0.5-migrating': 0.4, '0.6-held-at-3': 0.3 }[name] ?? Number(name);
  const recorded = (what: string): Contents => JSON.parse(readFileSync(join(folder, `${what}.json`), 'utf8'));
  return { nodes, members, folder, release, recorded };
}
