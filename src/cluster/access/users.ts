/** The cluster's users as an operator changes them: `folkmoot user` and the admin port. One role serves all doors. */
import { FolkmootError } from '../../base/errors.ts';
import type { AccessControl, RoleEdit } from './access-control.ts';
import { withPasswords } from './password-hashes.ts';
import { newRole, type Role } from './role.ts';
import { parseVerifier } from './scram.ts';

export type UserChange =
  | { readonly do: 'add'; readonly name: string; readonly verifier: string; readonly superuser: boolean }
  | { readonly do: 'passwd'; readonly name: string; readonly verifier: string }
  | { readonly do: 'remove'; readonly name: string }
  | { readonly do: 'grant' | 'revoke'; readonly name: string; readonly role: string };

export interface UserRow {
  readonly name: string;
  readonly superuser: boolean;
  readonly login: boolean;
  readonly hasPassword: boolean;
  readonly memberOf: readonly string[];
}

export function listUsers(access: AccessControl): UserRow[] {
  return [...access.roles.values()]
    .map(({ name, superuser, login, passwords, memberOf }) => {
      return { name, superuser, login, hasPassword: passwords.length > 0, memberOf };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Resolves when every live node knows of it. Rejects with what cannot be. */
export function changeUser(access: AccessControl, change: UserChange): Promise<void> {
  return access.change((roles) => editOf(change, access)(roles));
}

function editOf(change: UserChange, access: AccessControl): RoleEdit {
  switch (change.do) {
    case 'add':
      return (roles) => {
        const { name, superuser } = change;
        if (name === '') throw new FolkmootError('BAD_REQUEST', 'a user without a name', 'Give a name.');
        if (roles.has(name)) {
          throw new FolkmootError('BAD_REQUEST', `there is a role "${name}" already`, 'See folkmoot user list.');
        }
        const after = newRole(name, { login: true, superuser, passwords: [verifierOf(change.verifier)] });
        return [{ name, before: null, after }];
      };
    case 'passwd':
      return (roles) => {
        const before = find(roles, change.name);
        return [{ name: change.name, before, after: withPasswords(before, [verifierOf(change.verifier)], []) }];
      };
    case 'remove':
      return (roles) => [{ name: change.name, before: find(roles, change.name), after: null }];
    case 'grant':
      return (roles) => {
        const { name, role } = change;
        const before = find(roles, name);
        find(roles, role);
        if (access.rolesOf(role).has(name)) {
          throw new FolkmootError('BAD_REQUEST', `"${role}" is a member of "${name}" itself`, 'Revoke that first.');
        }
        if (before.memberOf.includes(role)) return [];
        return [{ name, before, after: { ...before, memberOf: [...before.memberOf, role] } }];
      };
    case 'revoke':
      return (roles) => {
        const before = find(roles, change.name);
        if (!before.memberOf.includes(change.role)) return [];
        return [{ name: change.name, before, after: without(before, change.role) }];
      };
  }
}

function find(roles: ReadonlyMap<string, Role>, name: string): Role {
  const role = roles.get(name);
  if (role !== undefined) return role;
  throw new FolkmootError('NOT_FOUND', `there is no role "${name}"`, 'See folkmoot user list.');
}

function without(role: Role, group: string): Role {
  return { ...role, memberOf: role.memberOf.filter((name) => name !== group) };
}

function verifierOf(text: string): Role['passwords'][number] {
  const verifier = parseVerifier(text);
  if (verifier !== null) return verifier;
  throw new FolkmootError('BAD_REQUEST', 'the password is not a SCRAM-SHA-256 verifier', 'Use folkmoot user.');
}
