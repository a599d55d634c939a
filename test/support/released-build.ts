/** Earlier releases, built from this repository's history with the packages that are installed now. */
import { buildCommit, RELEASES } from '../../scripts/releases/build-commit.js';
import { hasCommit } from './probes.ts';

export const hasRelease = Object.values(RELEASES).every(hasCommit);
export const needsRelease = hasRelease ? '' : ' (skipped: git does not have the commits of the releases)';

/** Resolves with the path of its `folkmoot` command. */
export async function buildRelease(release: keyof typeof RELEASES): Promise<string> {
  return `${await buildCommit(RELEASES[release])}/bin/folkmoot.js`;
}
