/**
 * One command at a door, for a user of the console. It goes through the door itself, on a connection of its own that ends with it,
 * so the door decides what the user may do. Read-only mode guards against slips; it is no right.
 */
import type { DoorName, Query, QueryResult } from '../../admin/console-api.ts';
import { FolkmootError } from '../../base/errors.ts';
import { ConnectionLost } from '../../clients/connection-lost.ts';
import { localSockets, ReplyTooLarge } from '../../doors/common/local-socket.ts';
import type { ConsoleNode } from '../console-node.ts';
import { queryCql } from './cql-query.ts';
import { QUERY_TIMEOUT_MS, REPLY_BYTES_MAX } from './limits.ts';
import { queryRedis } from './redis-query.ts';
import { querySql } from './sql-query.ts';

const RUNNING_MAX = 16;
/** More than one browser has under way. */
const RUNNING_PER_USER_MAX = 8;

export class DoorQueries {
  readonly #node: ConsoleNode;
  /** For each command its user, or its address where there are no users. */
  readonly #running: string[] = [];

  constructor(node: ConsoleNode) {
    this.#node = node;
  }

  /** `user` is empty where the cluster has no users. */
  async run(name: DoorName, query: Query, user: string, from: string): Promise<QueryResult> {
    const door = this.#node.doors.find((candidate) => candidate.name === name);
    if (door?.state !== 'serving') {
      const problem = `the ${name} door of this node is ${door?.state ?? 'closed'}`;
      throw new FolkmootError('NOT_READY', problem, 'Open the console of a node where it serves.');
    }
    const asker = user || from;
    if (this.#running.length >= RUNNING_MAX) throw overloaded(`${RUNNING_MAX} commands of consoles are running`);
    if (this.#running.filter((each) => each === asker).length >= RUNNING_PER_USER_MAX) {
      throw overloaded(`${RUNNING_PER_USER_MAX} of your commands are running`);
    }
    this.#running.push(asker);
    // `querySql` drops rows, and counts the rest itself.
    const { client, server } = localSockets(
      user,
      from,
      name === 'postgres' ? Number.POSITIVE_INFINITY : REPLY_BYTES_MAX,
    );
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      client.destroy();
    }, QUERY_TIMEOUT_MS);
    try {
      door.connect(server);
      if (name === 'redis') return await queryRedis(client, query, (words) => this.#node.onlyReadsRedis(words));
      return await (name === 'cql' ? queryCql(client, query) : querySql(client, query, user));
    } catch (error) {
      throw error instanceof ConnectionLost ? lostError(isLate, client.errored instanceof ReplyTooLarge, query) : error;
    } finally {
      this.#running.splice(this.#running.indexOf(asker), 1);
      clearTimeout(timer);
      client.destroy();
    }
  }
}

function overloaded(cause: string): FolkmootError {
  return new FolkmootError('OVERLOADED', cause, 'Try again in a moment.');
}

function lostError(isLate: boolean, isTooLarge: boolean, { write }: Query): FolkmootError {
  const doubt = write ? ' It may have been carried out.' : '';
  if (isTooLarge) {
    return new FolkmootError(
      'TOO_LARGE',
      `the reply is longer than ${REPLY_BYTES_MAX / 1_048_576} MB`,
      `Ask for less.${doubt}`,
    );
  }
  if (isLate) {
    return new FolkmootError(
      'TIMED_OUT',
      `no reply within ${QUERY_TIMEOUT_MS / 1_000} s`,
      `Use a client of the door for long work.${doubt}`,
    );
  }
  return new FolkmootError(
    write ? 'OUTCOME_UNKNOWN' : 'UNAVAILABLE',
    'the door has closed the connection',
    `See the overview.${doubt}`,
  );
}
