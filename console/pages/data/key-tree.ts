/** Keys as a tree, whose folders are the prefixes that end in a colon. Only what is open is worked out. */
import { compareTexts } from '../../order.ts';

const SEPARATOR = ':';
export const LINES_AT_A_TIME = 100;

interface Placed {
  /** The key, or the prefix of the folder. */
  readonly path: string;
  /** The end of `path` that the folder above does not show. */
  readonly name: string;
  readonly depth: number;
}

export type Line =
  | (Placed & { readonly kind: 'key' })
  | (Placed & { readonly kind: 'folder'; readonly count: number; readonly isOpen: boolean })
  /** Stands for the `count` entries of the folder `path` that are not shown yet. */
  | (Placed & { readonly kind: 'rest'; readonly count: number });

/** `opened` has the open folders, each with the number of entries to show. The root is the empty prefix, and always open. */
export function linesOf(keys: readonly string[], opened: ReadonlyMap<string, number>, prefix = '', depth = 0): Line[] {
  const entries = entriesOf(keys, prefix);
  const shown = opened.get(prefix) ?? LINES_AT_A_TIME;
  const lines = entries.slice(0, shown).flatMap(({ path, members }): Line[] => {
    const placed = { path, name: path.slice(prefix.length), depth };
    if (members.length === 1) return [{ ...placed, kind: 'key' }];
    const isOpen = opened.has(path);
    const folder: Line = { ...placed, kind: 'folder', count: members.length, isOpen };
    return isOpen ? [folder, ...linesOf(members, opened, path, depth + 1)] : [folder];
  });
  const rest = entries.length - shown;
  return rest > 0 ? [...lines, { kind: 'rest', path: prefix, name: '', depth, count: rest }] : lines;
}

/** Folders first. A key that is alone with its prefix gets no folder. */
function entriesOf(keys: readonly string[], prefix: string): { path: string; members: readonly string[] }[] {
  const groups = new Map<string, string[]>();
  for (const key of keys) {
    const name = key.slice(0, key.indexOf(SEPARATOR, prefix.length) + 1 || undefined);
    const members = groups.get(name);
    if (members === undefined) groups.set(name, [key]);
    else members.push(key);
  }
  return [...groups]
    .map(([name, members]) => ({ path: members.length === 1 ? (members[0] ?? name) : sharedPrefix(members), members }))
    .sort((a, b) => Number(b.members.length > 1) - Number(a.members.length > 1) || compareTexts(a.path, b.path));
}

/** The longest that ends in a colon, so that no folder holds only another folder. */
function sharedPrefix([first = '', ...others]: readonly string[]): string {
  let length = first.length;
  for (const other of others) {
    let same = 0;
    while (same < length && first[same] === other[same]) same += 1;
    length = same;
  }
  return first.slice(0, first.lastIndexOf(SEPARATOR, length - 1) + 1);
}
