/** Which changes of a further group's roles collide with what the first group has done since the last copy. The first group wins. */
import { MD5_STAMP, STAMP } from './role-notes.ts';

/** JSON by key (role-notes.ts). */
export type Entries = ReadonlyMap<string, string>;

export interface Merge {
  /** Keys whose change the first group can take. */
  readonly taken: readonly string[];
  /** The others, with the cause; null for a removed role, whose client is not waiting. */
  readonly refused: ReadonlyMap<string, string | null>;
}

const FIRST_OID_OF_USERS = 16_384;

/** For an MD5 hash, an entry has the id of a transaction, which is another one in each group. */
const withoutMd5 = (role: string | undefined): string | undefined =>
  role?.replace(/"rolpassword": "\d{1,10}"/, '"rolpassword": "md5"');

const nameOf = (role: string | undefined): string | undefined =>
  role === undefined ? undefined : JSON.parse(role).rolname;

function isRemoved(key: string, entries: Entries): boolean {
  return nameOf(entries.get(key))?.startsWith(`removed_${key.split(' ')[1]}_`) === true;
}

/** The keys of the roles that an entry is about. */
export function rolesOf(key: string): string[] {
  const [kind, ...words] = key.split(' ');
  const oids = words.slice(0, kind === 'membership' ? 2 : 1);
  return oids.filter((oid) => oid === '10' || Number(oid) >= FIRST_OID_OF_USERS).map((oid) => `role ${oid}`);
}

export function changedKeys(noted: Entries, found: Entries): string[] {
  const keys = new Set([...noted.keys(), ...found.keys()]);
  return [...keys].filter((key) => !key.startsWith(STAMP) && noted.get(key) !== found.get(key));
}

function keysBy<T>(kind: string, all: readonly Entries[], by: (key: string, value: string) => T): Map<T, string[]> {
  const keys = new Map<T, string[]>();
  for (const [key, value] of all.flatMap((entries) => [...entries].filter(([each]) => each.startsWith(kind)))) {
    const under = by(key, value);
    keys.set(under, [...(keys.get(under) ?? []), key]);
  }
  return keys;
}

/** `first` has stamps, and so has `noted` from the first copy on. `md5Stamp`: of a role in `first`. */
export function merge(noted: Entries, found: Entries, first: Entries, md5Stamp: (key: string) => string): Merge {
  const isLeftOver = (key: string): boolean => key.startsWith('role ') && !noted.has(key) && isRemoved(key, found);
  const taken = new Set(
    changedKeys(noted, found).filter((key) => {
      if (isLeftOver(key) && isRemoved(key, first)) return false;
      return first.get(key) !== found.get(key);
    }),
  );
  const refused = new Map<string, string | null>();
  const merged = (key: string): string | undefined => (taken.has(key) ? found : first).get(key);
  const holders = keysBy('role ', [first, found], (_, role) => nameOf(role));
  const memberships = keysBy('membership ', [first, found], (key) => key.split(' ')[2]);

  function isCircle(membership: string): boolean {
    const [, role, member] = membership.split(' ');
    const above = new Set([role]);
    for (const each of above) {
      for (const key of memberships.get(each) ?? []) if (merged(key) !== undefined) above.add(key.split(' ')[1]);
    }
    return above.has(member);
  }

  function hasFirstChanged(key: string): boolean {
    if (noted.has(STAMP + key)) return first.get(STAMP + key) !== noted.get(STAMP + key);
    if (noted.has(MD5_STAMP + key) && noted.get(MD5_STAMP + key) !== md5Stamp(key)) return true;
    return withoutMd5(first.get(key)) !== withoutMd5(noted.get(key));
  }

  function conflictOf(key: string): string | null {
    const isRole = key.startsWith('role ');
    if (isRole && !noted.has(key) && first.has(key)) return 'has given its oid to another role';
    if (hasFirstChanged(key)) return 'has changed it, too';
    if (rolesOf(key).some((role) => refused.has(role))) return 'has changed it, too';
    if (!found.has(key)) return null;
    if (rolesOf(key).some((role) => merged(role) === undefined)) return 'has dropped it';
    const name = isRole ? nameOf(found.get(key)) : undefined;
    if (holders.get(name)?.some((other) => other !== key && nameOf(merged(other)) === name))
      return 'has given its name to another role';
    return key.startsWith('membership ') && isCircle(key) ? 'has granted the opposite membership' : null;
  }

  // One that is refused may have made way for another.
  for (let before = -1; before !== refused.size;) {
    before = refused.size;
    for (const key of taken) {
      const conflict = conflictOf(key);
      if (conflict === null) continue;
      const role = rolesOf(key).at(-1) ?? '';
      const name = nameOf(found.get(role) ?? noted.get(role)) ?? 'ALL';
      taken.delete(key);
      refused.set(key, isLeftOver(key) ? null : `A change of the role "${name}" is undone: group 1 ${conflict}.`);
    }
  }
  return { taken: [...taken], refused };
}
