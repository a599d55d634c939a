/** The last release, built from this repository's history with the packages that are installed now. */
import { buildCommit, LAST_RELEASE } from '../../scripts/releases/build-commit.js';
import { hasCommit } from './probes.ts';

export const hasRelease = hasCommit(LAST_RELEASE);
export const needsRelease = hasRelease ? '' : ' (skipped: git does not have the commit of the last release)';

/** Resolves with the path of its `folkmoot` command. */
export async function buildRelease(): Promise<string> {
  return `${await buildCommit(LAST_RELEASE)}/bin/folkmoot.js`;
}
