/** The paths of `folkmoot user`. */
import { FolkmootError } from '../base/errors.ts';
import type { UserChange } from '../cluster/access/users.ts';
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
      '`{"do": "add", "name": ..., "verifier": "SCRAM-SHA-256$...", "superuser": false}`; also `passwd`, `remove`, `grant` and `revoke` (`"role"`).',
    answer: async (source, request) => {
      await source.changeUser(changeIn(request));
      return reply({});
    },
  },
];

function changeIn({ body }: RouteRequest): UserChange {
  const { do: action, superuser = false } = body;
  const name = textIn(body, 'name');
  switch (action) {
    case 'add':
      if (typeof superuser !== 'boolean') throw bad('"superuser" is neither true nor false');
      return { do: action, name, verifier: textIn(body, 'verifier'), superuser };
    case 'passwd':
      return { do: action, name, verifier: textIn(body, 'verifier') };
    case 'remove':
      return { do: action, name };
    case 'grant':
    case 'revoke':
      return { do: action, name, role: textIn(body, 'role') };
    default:
      throw bad('"do" is none of add, passwd, remove, grant and revoke');
  }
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
