/**
 * What holds after every change of roles, whichever door has asked for it:
 *
 * 1. A new role has an id of its own, and a name that the catalog can keep.
 * 2. Nobody is a member of a removed role, or has a permission on it.
 * 3. A new role gets neither from an earlier one of its name. Version 0.1 has left some behind, and so does a grant that
 *    crosses a removal.
 * 4. A role that has a password is asked for it at the Redis door, too.
 */
import { randomUUID } from 'node:crypto';
import { FolkmootError } from '../../base/errors.ts';
import type { AccessExchange } from './access-records.ts';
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
    if (untied !== after) exchanges.set(name, { name, before, after: untied });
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
  return { name, before, after: role };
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
