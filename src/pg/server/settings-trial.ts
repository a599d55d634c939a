/** Settings that only a start shows to be good or bad are tried on a server of their own, with an empty database beside the real one. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { FolkmootError } from '../../base/errors.ts';
import type { Binaries } from './binaries.ts';
import { makePrivate } from './folders.ts';
import type { LocalServer } from './local-server.ts';
import { makeDatabase } from './programs.ts';
import type { SystemUser } from './system-user.ts';

export interface TrialOptions {
  /** Made for it, and gone afterwards. */
  readonly folder: string;
  readonly binaries: Binaries;
  readonly user: SystemUser | null;
  /** Opens the server in the folder. */
  readonly open: () => Promise<LocalServer>;
}

/** Throws BAD_REQUEST with PostgreSQL's reason when it does not start with them. */
export async function tryToStart(options: TrialOptions, settings: Readonly<Record<string, string>>): Promise<void> {
  const { folder, binaries, user, open } = options;
  // Ends what an earlier life has left running.
  await (await open()).remove();
  const data = join(folder, 'data');
  await makePrivate(data, user);
  await makeDatabase(binaries, data, user, new AbortController().signal);
  const server = await open();
  try {
    await server.setSettings(settings, true);
    await server.startPrimary();
  } catch (error) {
    if (server.failure === '') throw error;
    const reason = `PostgreSQL does not start with these settings: ${await reasonIn(join(folder, 'postgres.log'))}`;
    throw new FolkmootError('BAD_REQUEST', reason, 'Check the name and the value.', { cause: error });
  } finally {
    await server.remove();
    await rm(folder, { recursive: true, force: true });
  }
}

/** Its last words say only that a file contains errors, when one does: which is in the line before. */
async function reasonIn(log: string): Promise<string> {
  const lines = (await readFile(log, 'utf8')).split('\n');
  const at = lines.findIndex((line) => /\b(FATAL|PANIC):/.test(line));
  // Settings that contradict each other are reported before the server logs with levels.
  if (at === -1) return lines.findLast((each) => each.trim() !== '') ?? 'it gave no reason';
  const line = (/configuration file .* contains errors/.test(lines[at] ?? '') ? lines[at - 1] : lines[at]) ?? '';
  return line.replace(/^.*?\b(LOG|FATAL|PANIC):\s*/, '');
}
