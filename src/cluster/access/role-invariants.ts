/**
 * What holds after every change of roles, whichever door has asked for it:
 *
 * 1. A new role has an id of its own, and a name that the catalog can keep.
 * 2. Nobody is a member of a removed role, or has a permission on it.
 * 3. A new role gets neither from an earlier one of its name. Version 0.1 has left some behind, and so does a grant that
 *    crosses a removal.
 * 4. A role that has a password is asked for it at the Redis door, too.
 * 5. Any other password ends an MD5 hash, also one that Redis would only add.
 * 6. That SQL has granted a membership is forgotten with the membership.
 */
import { randomUUID } from 'node:crypto';
import { FolkmootError } from '../../base/errors.ts';
import type { AccessExchange } from './access-records.ts';
import { hashesOf, withPasswords } from './password-hashes.ts';
import { type Role, roleResource } from './role.ts';

/** What a key of the catalog has room for behind `role/`. */
const NAME_BYTES_MAX = 1_019;

/** The exchanges that were asked for, and those that follow from them. Throws BAD_REQUEST. */
export function withConsequences(asked: readonly AccessExchange[], roles: ReadonlyMap<string, Role>): AccessExchange[] {
  const exchanges = new Map(asked.map((exchange) => [exchange.name, completed(exchange)]));
  const removed = asked.filter(({ after }) => after === null).map(({ name }) => name);
  const made = asked.filter(({ before }) => before === null).map(({ name }) => name);
  if (removed.length + made.length === 0) return [...exchanges.values()];
  const removedOrMade = [...removed, ...made];
  for (const [name, role] of roles) {
    const own = exchanges.get(name);
    const { before, after } = own ?? { before: role, after: role };
    if (after === null) continue;
    // One change may make a role and give it members.
    const untied = withoutTies(after, own === undefined ? removedOrMade : removed);
    if (untied !== after) exchanges.set(name, { name, before, after: withoutEndedGrants(untied) });
  }
  return [...exchanges.values()];
}

function completed({ name, before, after }: AccessExchange): AccessExchange {
  if (after === null) return { name, before, after };
  if (Buffer.byteLength(name) > NAME_BYTES_MAX) {
    const text = `the name of a role is longer than ${NAME_BYTES_MAX} bytes`;
    throw new FolkmootError('BAD_REQUEST', text, 'Choose a shorter one.');
  }
  let role = before === null ? { ...after, id: randomUUID() } : after;
  if (role.redis?.noPassword && role.passwords.length > 0)
    role = { ...role, redis: { ...role.redis, noPassword: false } };
  return { name, before, after: withoutEndedGrants(withoutReplacedMd5(role)) };
}

function withoutEndedGrants(role: Role): Role {
  const { grantedBySql, ...others } = role;
  if (grantedBySql === undefined) return role;
  const left = grantedBySql.filter((name) => role.memberOf.includes(name));
  return left.length === 0 ? others : { ...role, grantedBySql: left };
}

function withoutReplacedMd5(role: Role): Role {
  const others = role.passwords.filter(({ md5 }) => md5 === undefined);
  const hashes = hashesOf(role);
  const isReplaced = others.length < role.passwords.length && others.length + hashes.length > 0;
  return isReplaced ? withPasswords(role, others, hashes) : role;
}

/** The same object when it has nothing to do with any of `others`. */
function withoutTies(role: Role, others: readonly string[]): Role {
  const tied = others.filter((name) => role.memberOf.includes(name) || roleResource(name) in role.permissions);
  if (tied.length === 0) return role;
  const resources = tied.map(roleResource);
  return {
    ...role,
    memberOf: role.memberOf.filter((name) => !tied.includes(name)),
    permissions: Object.fromEntries(Object.entries(role.permissions).filter(([on]) => !resources.includes(on))),
  };
}
