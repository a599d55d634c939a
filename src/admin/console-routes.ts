/** The paths of the console. Its actions use those of the command line. */
import { FolkmootError } from '../base/errors.ts';
import { count, flag, listOf, oneOf, optional, recordOf, type Shape, text } from '../base/shape.ts';
import type { DoorName, LabRequest, Query, Session } from './console-api.ts';
import { consoleFile } from './console-files.ts';
import { isId, isOrdinaryUser, json, type Route } from './route.ts';

const HISTORY_MINUTES_MAX = 7 * 24 * 60;

const isDoor: Shape<DoorName> = oneOf('redis', 'cql', 'postgres');
const isQuery = recordOf({
  words: optional(listOf(text)),
  describe: optional(listOf(text)),
  withDigest: optional(flag),
  ifUnchanged: optional(recordOf({ key: text, read: listOf(text), digest: text })),
  text: optional(text),
  database: optional(text),
  write: optional(flag),
  rows: optional(count),
  page: optional(text),
  onlyReadable: optional(flag),
  piece: optional(recordOf({ index: count, from: count, digest: text })),
}) as Shape<Query>;
const isTransactionId = recordOf({ node: text, backendPid: count, startedAt_us: count });
const isLabRequest = recordOf({
  do: optional(oneOf('start-load', 'stop-load', 'add', 'kill', 'pause', 'cut-off', 'heal')),
  node: optional(text),
}) as Shape<LabRequest>;

export const CONSOLE_ROUTES: readonly Route[] = [
  {
    method: 'GET',
    access: 'everybody',
    path: '/',
    summary: 'The console.',
    answer: (_source, { takesGzip }) => consoleFile('index.html', takesGzip),
  },
  {
    method: 'GET',
    access: 'everybody',
    path: '/console/:file',
    summary: 'Its script, style sheet and icon.',
    answer: (_source, { parameters, takesGzip }) => consoleFile(parameters['file'] ?? '', takesGzip),
  },
  {
    method: 'POST',
    access: 'login',
    withoutQuorum: true,
    path: '/api/login',
    summary: 'Exchanges a password (HTTP Basic) for a token, to be sent as `Authorization: Session TOKEN`.',
    answer: (_source, { caller }) => {
      if (caller.newToken !== undefined) return json(200, { token: caller.newToken() });
      throw bad('a token is given for a password only', 'Send name and password of a user.');
    },
  },
  {
    method: 'GET',
    access: 'user',
    withoutQuorum: true,
    path: '/api/console/session',
    summary: 'Who is asking.',
    answer: (_source, { caller: { user, isSuperuser, hasUsers } }) =>
      json(200, { user, isSuperuser, hasUsers } satisfies Session),
  },
  {
    method: 'GET',
    access: 'user',
    withoutQuorum: true,
    path: '/api/console/live',
    summary: 'Status, findings, and the rates of doors and nodes.',
    answer: async (source, { search, caller }) => ({
      status: 200,
      type: 'application/json',
      body: await source.console.live(search.get('tablets') ?? '', isOrdinaryUser(caller)),
    }),
  },
  {
    method: 'GET',
    access: 'user',
    withoutQuorum: true,
    path: '/api/console/tablets',
    summary: 'Size and request rate of each tablet.',
    answer: async (source) => json(200, await source.console.tablets()),
  },
  {
    method: 'GET',
    access: 'user',
    withoutQuorum: true,
    path: '/api/console/sizes',
    summary: 'The size of one copy of all tablets, and of all SQL databases.',
    answer: async (source) => json(200, await source.console.sizes()),
  },
  {
    method: 'GET',
    access: 'user',
    withoutQuorum: true,
    path: '/api/console/history',
    summary: '`?minutes=60`: rates and events, up to a week back. With `&node=ID`, those of one node.',
    answer: async (source, { search }) => {
      const minutes = Number(search.get('minutes') ?? 60);
      if (!Number.isInteger(minutes) || minutes < 1 || minutes > HISTORY_MINUTES_MAX) {
        throw bad(`"minutes" is not a whole number from 1 to ${HISTORY_MINUTES_MAX}`, 'Ask for ?minutes=60.');
      }
      const node = search.has('node') ? Number(search.get('node')) : undefined;
      if (node !== undefined && !isId(node)) throw bad('"node" is not the id of a node', 'See folkmoot status.');
      return json(200, await source.console.history(minutes * 60_000, node));
    },
  },
  {
    method: 'GET',
    access: 'owner',
    path: '/api/console/causes',
    beforeForming: true,
    summary: 'Hot keys, slow requests, long SQL transactions and clients.',
    answer: async (source) => json(200, await source.console.causes()),
  },
  {
    method: 'POST',
    access: 'owner',
    path: '/api/console/end-transaction',
    summary: 'Ends one of those transactions, named by its `node`, `backendPid` and `startedAt_us`.',
    answer: async (source, { body, caller }) => {
      if (!isTransactionId(body))
        throw bad('the body names no transaction', 'Send one of those of /api/console/causes.');
      return json(200, { isEnded: await source.console.endTransaction(body, caller.user) });
    },
  },
  {
    method: 'GET',
    access: 'owner',
    path: '/api/console/statements',
    summary: 'Redis commands and CQL and SQL statements, ranked by their total time.',
    answer: async (source) => json(200, await source.console.statements()),
  },
  {
    method: 'POST',
    access: 'login',
    path: '/api/console/query/:door',
    summary: 'Runs one command at a door, with the rights of who is asking; read-only without `"write": true`.',
    answer: async (source, { parameters: { door }, body, caller }) => {
      if (!isDoor(door)) throw new FolkmootError('NOT_FOUND', 'there is no such door', 'Use redis, cql or postgres.');
      if (!isQuery(body))
        throw bad('the body is not a query', 'Send {"words": ["GET", "city"]} or {"text": "SELECT 1"}.');
      return json(200, await source.console.query(door, body, caller.user, caller.address));
    },
  },
  {
    method: 'GET',
    access: 'user',
    withoutQuorum: true,
    path: '/api/console/lab',
    summary: 'The processes and the trial load of `folkmoot up`.',
    answer: async (source) => json(200, await source.console.lab({})),
  },
  {
    method: 'POST',
    access: 'superuser',
    path: '/api/console/lab',
    summary: '`{"do": "kill", "node": "node-2"}`: a failure, on a cluster of `folkmoot up` only.',
    answer: async (source, { body }) => {
      if (!isLabRequest(body)) throw bad('the body names no failure', 'Send {"do": "kill", "node": "node-2"}.');
      return json(200, await source.console.lab(body));
    },
  },
];

function bad(problem: string, cure: string): FolkmootError {
  return new FolkmootError('BAD_REQUEST', problem, cure);
}
