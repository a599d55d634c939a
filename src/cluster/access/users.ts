/** The cluster's users as an operator changes them: `folkmoot user` and the admin port. One role serves all doors. */

import { FolkmootError } from '../../base/errors.ts';
import { networkText, parseNetwork } from '../../base/networks.ts';
import type { AccessControl, RoleEdit } from './access-control.ts';
import { byCertificateName } from './login-rules.ts';
import { saltingOf, withOverlap, withoutOverlap } from './overlap.ts';
import { hashesOf, withPasswords } from './password-hashes.ts';
import { type DoorName, newRole, type Role } from './role.ts';
import { checkNewUserName } from './role-names.ts';
import { parseVerifier, type Salting } from './scram.ts';

export const PROOFS = ['password', 'certificate', 'both'] as const;
export type Proof = (typeof PROOFS)[number];

/** Far more than a firewall's rule has. Each login and each change of users goes through them. */
const NETWORKS_MAX = 1_024;

export type UserChange =
  /** Without a verifier, the user logs in with a certificate of its name. */
  | { readonly do: 'add'; readonly name: string; readonly verifier: string | null; readonly superuser: boolean }
  /** No networks: from anywhere. */
  | { readonly do: 'networks'; readonly name: string; readonly networks: readonly string[] }
  /** `certificateName`: left out, it stays as it is, or is the user's name. */
  | {
      readonly do: 'needs';
      readonly name: string;
      readonly proof: Proof;
      readonly certificateName?: string | undefined;
    }
  | { readonly do: 'doors'; readonly name: string; readonly doors: DoorName | 'all' }
  /** `overlap` is no field of `passwd`, since a node of 0.6 would skip that and replace the password. */
  | { readonly do: 'passwd' | 'overlap'; readonly name: string; readonly verifier: string }
  | { readonly do: 'end-overlap' | 'remove'; readonly name: string }
  | { readonly do: 'grant' | 'revoke'; readonly name: string; readonly role: string };

export interface UserRow {
  readonly name: string;
  readonly superuser: boolean;
  readonly login: boolean;
  readonly hasPassword: boolean;
  /** What a password has to share to overlap the present one; left out where there is none to share it with. */
  readonly salting?: Salting;
  /** How many passwords are right at the same time; left out unless there are several. */
  readonly overlapping?: number;
  readonly memberOf: readonly string[];
  /** Each is left out where there is no such rule. */
  readonly networks?: Role['networks'];
  readonly certificate?: Role['certificate'];
  readonly door?: Role['door'];
}

export function listUsers(access: AccessControl): UserRow[] {
  return [...access.roles.values()]
    .map((role) => {
      const { name, superuser, login, passwords, memberOf, networks, certificate, door } = role;
      const salting = saltingOf(role);
      const count = passwords.length + hashesOf(role).length;
      const overlap = { ...(salting && { salting }), ...(count > 1 && { overlapping: count }) };
      const rules = { ...(networks && { networks }), ...(certificate && { certificate }), ...(door && { door }) };
      return { name, superuser, login, hasPassword: passwords.length > 0, ...overlap, memberOf, ...rules };
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function saltingIn(users: readonly UserRow[], name: string): Salting | undefined {
  return users.find((user) => user.name === name)?.salting;
}

/** Resolves when every live node knows of it; with false if it was so already. Rejects with what cannot be. */
export async function changeUser(access: AccessControl, change: UserChange): Promise<boolean> {
  let isChanged = false;
  await access.change((roles) => {
    const edits = editOf(change, access)(roles);
    // An edit is made again after a conflict, or after a lost answer, when its first try may have been recorded.
    isChanged ||= edits.length > 0;
    return edits;
  });
  return isChanged;
}

/** Whether it makes a user need a certificate. */
export function asksForCertificate(change: UserChange): boolean {
  return (change.do === 'add' && change.verifier === null) || (change.do === 'needs' && change.proof !== 'password');
}

/** Whether it sets a rule, which nodes of older releases would not enforce. */
export function setsRule(change: UserChange): boolean {
  if (change.do === 'doors') return change.doors !== 'all';
  return asksForCertificate(change) || (change.do === 'networks' && change.networks.length > 0);
}

function editOf(change: UserChange, access: AccessControl): RoleEdit {
  switch (change.do) {
    case 'add':
      return (roles) => {
        const { name, superuser } = change;
        if (roles.has(name)) {
          throw new FolkmootError('BAD_REQUEST', `there is a role "${name}" already`, 'See folkmoot user list.');
        }
        checkNewUserName(name, change.verifier !== null);
        const role = newRole(name, { login: true, superuser });
        const after =
          change.verifier === null
            ? withProof(role, 'certificate', name, roles)
            : { ...role, passwords: [verifierOf(change.verifier)] };
        return [{ name, before: null, after }];
      };
    case 'networks':
      return (roles) => {
        const before = find(roles, change.name);
        return [{ name: change.name, before, after: withNetworks(before, change.networks) }];
      };
    case 'needs':
      return (roles) => {
        const { name, proof, certificateName } = change;
        const before = find(roles, name);
        const after = withProof(before, proof, certificateName ?? before.certificate?.name ?? name, roles);
        return [{ name, before, after }];
      };
    case 'doors':
      return (roles) => {
        const { name, doors } = change;
        const before = find(roles, name);
        const { door: _before, ...role } = before;
        return [{ name, before, after: doors === 'all' ? role : { ...role, door: doors } }];
      };
    case 'passwd':
      return (roles) => {
        const before = find(roles, change.name);
        return [{ name: change.name, before, after: withPasswords(before, [verifierOf(change.verifier)], []) }];
      };
    case 'overlap':
      return (roles) => {
        const obstacle = access.overlapObstacle;
        if (obstacle !== null) throw new FolkmootError('WRONG_VERSION', obstacle, 'Nothing was changed.');
        const before = find(roles, change.name);
        return [{ name: change.name, before, after: withOverlap(before, verifierOf(change.verifier)) }];
      };
    case 'end-overlap':
      return (roles) => {
        const before = find(roles, change.name);
        return [{ name: change.name, before, after: withoutOverlap(before) }];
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

function withNetworks({ networks: _before, ...role }: Role, texts: readonly string[]): Role {
  if (texts.length > NETWORKS_MAX)
    throw new FolkmootError(
      'BAD_REQUEST',
      `a user has at most ${NETWORKS_MAX} networks`,
      'Join them into larger ones.',
    );
  const networks = [...new Set(texts.map((text) => networkText(parseNetwork(text))))];
  return networks.length === 0 ? role : { ...role, networks };
}

function withProof(
  { certificate: _before, ...role }: Role,
  proof: Proof,
  name: string,
  roles: ReadonlyMap<string, Role>,
): Role {
  if (proof === 'password') return role;
  if (name === '') throw new FolkmootError('BAD_REQUEST', 'the name of the certificate is empty', 'Give a name.');
  const other = proof === 'certificate' ? byCertificateName(roles).get(name) : undefined;
  if (other !== undefined && other.name !== role.name) {
    const cure = 'Give each user a certificate of its own name, or let this one need "both".';
    throw new FolkmootError('BAD_REQUEST', `a certificate for "${name}" logs in "${other.name}" already`, cure);
  }
  return { ...role, certificate: { name, withPassword: proof === 'both' } };
}

function without(role: Role, group: string): Role {
  return { ...role, memberOf: role.memberOf.filter((name) => name !== group) };
}

function verifierOf(text: string): Role['passwords'][number] {
  const verifier = parseVerifier(text);
  if (verifier !== null) return verifier;
  throw new FolkmootError('BAD_REQUEST', 'the password is not a SCRAM-SHA-256 verifier', 'Use folkmoot user.');
}
