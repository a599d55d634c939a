/** The paths of `folkmoot user`. */

import { FolkmootError } from '../base/errors.ts';
import { DOORS } from '../cluster/access/role.ts';
import { makeVerifier, type Salting, verifierText } from '../cluster/access/scram.ts';
import { PROOFS, saltingIn, type UserChange } from '../cluster/access/users.ts';
import type { AdminSource } from './admin-source.ts';
import type { Route, RouteRequest } from './route.ts';

export const USER_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'owner',
    path: '/api/users',
    summary: 'The roles of the cluster: who may log in, who is a superuser, who is a member of what.',
    answer: (source) => reply(source.users()),
  },
  {
    method: 'POST',
    access: 'owner',
    path: '/api/users',
    summary:
      '`{"do": "add", "name": ..., "verifier": "SCRAM-SHA-256$...", "superuser": false}`, or with `"password"`; or with `"certificate": true` for neither; also `passwd`, `overlap` (a second `"password"` beside the present one), `end-overlap`, `remove`, `grant` and `revoke` (`"role"`), `networks` (`"networks"`, a list), `doors` (`"doors"`: `all`, `redis`, `cql` or `postgres`), and `needs` (`"proof"`, `"certificateName"`).',
    answer: async (source, request) => {
      return reply({ isChanged: await source.changeUser(await changeIn(request, source)) });
    },
  },
];

async function changeIn({ body }: RouteRequest, source: AdminSource): Promise<UserChange> {
  const { do: action, superuser = false } = body;
  const name = textIn(body, 'name');
  switch (action) {
    case 'add':
      if (typeof superuser !== 'boolean') throw bad('"superuser" is neither true nor false');
      if (body['certificate'] !== true) return { do: action, name, verifier: await verifierIn(body), superuser };
      if (body['password'] !== undefined || typeof body['verifier'] === 'string')
        throw bad(
          '"certificate" stands in for a password: add the user with its password, and then let it need "both"',
        );
      return { do: action, name, verifier: null, superuser };
    case 'passwd':
      return { do: action, name, verifier: await verifierIn(body) };
    case 'overlap':
      return { do: action, name, verifier: await verifierIn(body, saltingIn(source.users(), name)) };
    case 'networks': {
      const { networks } = body;
      if (!Array.isArray(networks) || !networks.every((each) => typeof each === 'string'))
        throw bad('"networks" is not a list of texts');
      return { do: action, name, networks };
    }
    case 'needs': {
      const proof = PROOFS.find((each) => each === body['proof']);
      if (proof === undefined) throw bad('"proof" must be password, certificate or both');
      const certificateName = body['certificateName'] === undefined ? undefined : textIn(body, 'certificateName');
      return { do: action, name, proof, certificateName };
    }
    case 'doors': {
      const doors = body['doors'] === 'all' ? 'all' : DOORS.find((each) => each === body['doors']);
      if (doors === undefined) throw bad('"doors" must be all, redis, cql or postgres');
      return { do: action, name, doors };
    }
    case 'end-overlap':
    case 'remove':
      return { do: action, name };
    case 'grant':
    case 'revoke':
      return { do: action, name, role: textIn(body, 'role') };
    default:
      throw bad('"do" must be add, passwd, overlap, end-overlap, remove, grant, revoke, networks, doors or needs');
  }
}

/** A browser cannot make a verifier on a page without TLS. */
async function verifierIn(body: RouteRequest['body'], salting?: Salting): Promise<string> {
  if (body['password'] === undefined) return textIn(body, 'verifier');
  const password = textIn(body, 'password');
  if (password === '') throw bad('the password is empty');
  return verifierText(await makeVerifier(password, salting));
}

function textIn(body: RouteRequest['body'], field: string): string {
  const value = body[field];
  if (typeof value === 'string') return value;
  throw bad(`"${field}" is missing`);
}

function bad(problem: string): FolkmootError {
  return new FolkmootError('BAD_REQUEST', problem, 'Use folkmoot user.');
}

function reply(value: unknown) {
  return { status: 200, type: 'application/json', body: `${JSON.stringify(value)}\n` };
}
