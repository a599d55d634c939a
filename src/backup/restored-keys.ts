/** A restore of Redis keys beside live data: between which databases, and how many. */
import { FolkmootError } from '../base/errors.ts';
import type { SectionContent } from '../cluster/backup/restore-steps.ts';
import { METADATA_TABLET } from '../cluster/metadata/metadata.ts';
import { DATABASES_SECTION, physicalDatabasesIn } from '../doors/redis/execution/database-map.ts';
import { type DatabaseMove, keyNameItems } from '../doors/redis/restore/key-items.ts';
import { aliasesIn, definitionsIn, INDEXES_SECTION } from '../doors/redis/search/cluster/search-indexes.ts';
import type { ClusterLink } from './cluster-link.ts';
import type { Report } from './progress.ts';
import type { KeySelection, Source } from './selection.ts';
import type { Stage } from './stage.ts';
import { countTaken } from './upload.ts';

/** With the numbers that clients select: at the seal, and now. */
export interface NumberedMove extends DatabaseMove {
  readonly fromNumber: number;
  readonly toNumber: number;
}

/** Those in which the pattern matches something. */
export async function chooseMoves(link: ClusterLink, stage: Stage, selection: KeySelection): Promise<NumberedMove[]> {
  const { pattern, from = 'all', to } = selection;
  const atSeal = physicalDatabasesIn(stage.section(DATABASES_SECTION));
  const now = physicalDatabasesIn(await liveSection(link, DATABASES_SECTION));
  const moves = (from === 'all' ? [...atSeal.keys()] : [from])
    .map((fromNumber) => ({ fromNumber, toNumber: to ?? fromNumber }))
    .map((move) => ({ ...move, from: atSeal[move.fromNumber] as number, to: now[move.toNumber] as number }))
    .filter((move) => stage.tablets.some((tablet) => !keyNameItems(stage.begin(), tablet, pattern, move).next().done));
  if (moves.length > 0) return moves;
  throw new FolkmootError(
    'NOT_FOUND',
    `no key of the backup matches "${pattern}"${from === 'all' ? '' : ` in database ${from}`} at that time`,
    'Check the pattern, or choose an earlier restore point with --time.',
  );
}

/** Keys are overwritten in several databases only when that was asked for in so many words. */
export function checkNamed({ pattern, replaces, from }: KeySelection, moves: readonly NumberedMove[]): void {
  if (!replaces || from !== undefined || moves.length === 1) return;
  throw new FolkmootError(
    'OPTION_INVALID',
    `"${pattern}" matches keys in the databases ${moves.map(({ fromNumber }) => fromNumber).join(', ')}; nothing was replaced`,
    'Name one with --from-db, or write --from-db all. --dry-run shows the counts.',
  );
}

/** For a dry run: a line for each database. */
export async function reportCounts(
  { link, report }: { readonly link: ClusterLink; readonly report: Report },
  stage: Stage,
  { pattern, replaces }: KeySelection,
  moves: readonly NumberedMove[],
): Promise<void> {
  for (const move of moves) {
    const source: Source = {
      door: 'redis',
      replaces,
      items: (span) => keyNameItems(stage.begin(), span, pattern, move),
    };
    const { items, taken } = await countTaken(link, source);
    const into = move.toNumber === move.fromNumber ? '' : ` into ${move.toNumber}`;
    const fate = replaces ? 'would be overwritten' : 'would stay as they are';
    report(`database ${move.fromNumber}${into}: ${items} keys, of which ${taken} exist and ${fate}`);
  }
}

/** A restore of keys changes no definitions, since an index may have been dropped on purpose. But FLUSHALL drops them too. */
export async function reportMissingIndexes(
  { link, report }: { readonly link: ClusterLink; readonly report: Report },
  stage: Stage,
  moves: readonly NumberedMove[],
): Promise<void> {
  const section = stage.section(INDEXES_SECTION);
  const atSeal = definitionsIn(section);
  if (atSeal.length === 0) return;
  const now = definitionsIn(await liveSection(link, INDEXES_SECTION));
  for (const { from, to, toNumber } of moves) {
    const present = new Set(now.filter(({ database }) => database === to).map(({ args }) => args[0]));
    for (const definition of atSeal) {
      const { database, args } = definition;
      if (database !== from || present.has(args[0])) continue;
      const command = ['FT.CREATE', ...args.map(forRedisCli)].join(' ');
      report(
        `warning: a search index of the backup is not restored. To make it in database ${toNumber}, run: ${command}`,
      );
      for (const alias of aliasesIn(section, definition))
        report(`For its alias, run: FT.ALIASADD ${forRedisCli(alias)} ${forRedisCli(args[0] as string)}`);
    }
  }
}

/** A word has one character for each byte. */
function forRedisCli(word: string): string {
  if (/^[\w:.$@-]+$/.test(word)) return word;
  const escaped = word.replace(/[^ -~]|["\\]/g, (byte) => `\\x${byte.charCodeAt(0).toString(16).padStart(2, '0')}`);
  return `"${escaped}"`;
}

async function liveSection(link: ClusterLink, name: string): Promise<SectionContent> {
  return (await link.ask<SectionContent>('restore-section', name, { leaderOf: METADATA_TABLET })).result;
}
