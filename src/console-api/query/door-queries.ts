/**
 * One command at a door, for a user of the console. It goes through the door itself, on a connection of its own that ends with it,
 * so the door decides what the user may do. Read-only mode guards against slips; it is no right.
 */
import type { DoorName, Query, QueryResult } from '../../admin/console-api.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import { ConnectionLost } from '../../clients/connection-lost.ts';
import { TooManyElements } from '../../clients/redis/resp-connection.ts';
import { localSockets, ReplyTooLarge } from '../../doors/common/local-socket.ts';
import type { ConsoleNode } from '../console-node.ts';
import { queryCql, readableTables } from './cql-query.ts';
import {
  LONG_REPLY_BYTES_MAX,
  LONG_REPLY_ELEMENTS_MAX,
  QUERY_TIMEOUT_MS,
  REPLY_BYTES_MAX,
  tooLargeError,
} from './limits.ts';
import { inPieces } from './long-values.ts';
import { queryRedis } from './redis-query.ts';
import { querySql } from './sql-query.ts';

const RUNNING_MAX = 16;
/** More than one browser has under way. */
const RUNNING_PER_USER_MAX = 8;

export class DoorQueries {
  readonly #node: ConsoleNode;
  /** For each command its user, or its address where there are no users. */
  readonly #running: string[] = [];
  #readsLongReply = false;

  constructor(node: ConsoleNode) {
    this.#node = node;
  }

  /** `user` is empty where the cluster has no users. */
  async run(name: DoorName, query: Query, user: string, from: string): Promise<QueryResult> {
    if (query.write || query.piece === undefined) {
      try {
        return await this.#ask(name, query, user, from, REPLY_BYTES_MAX);
      } catch (error) {
        if (query.write || describeError(error).code !== 'TOO_LARGE') throw error;
      }
    }
    if (this.#readsLongReply) throw overloaded('another long reply is being read');
    this.#readsLongReply = true;
    try {
      return inPieces(await this.#ask(name, query, user, from, LONG_REPLY_BYTES_MAX), query);
    } finally {
      this.#readsLongReply = false;
    }
  }

  async #ask(name: DoorName, query: Query, user: string, from: string, bytes_max: number): Promise<QueryResult> {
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
    const { client, server } = localSockets(user, from, name === 'postgres' ? Number.POSITIVE_INFINITY : bytes_max);
    let isLate = false;
    const timer = setTimeout(() => {
      isLate = true;
      client.destroy();
    }, QUERY_TIMEOUT_MS);
    try {
      door.connect(server);
      if (name === 'redis') {
        const elements_max = bytes_max > REPLY_BYTES_MAX ? LONG_REPLY_ELEMENTS_MAX : Number.POSITIVE_INFINITY;
        return await queryRedis(client, query, (words) => this.#node.onlyReadsRedis(words), elements_max);
      }
      if (name === 'postgres') return await querySql(client, query, user, bytes_max);
      const result = await queryCql(client, query);
      return query.onlyReadable ? readableTables(result, this.#node.cluster.access, user) : result;
    } catch (error) {
      if (!(error instanceof ConnectionLost)) throw error;
      if (error.cause instanceof TooManyElements) throw tooLargeError(REPLY_BYTES_MAX);
      const doubt = query.write ? ' It may have been carried out.' : '';
      throw client.errored instanceof ReplyTooLarge ? tooLargeError(bytes_max, doubt) : lostError(isLate, query, doubt);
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

function lostError(isLate: boolean, { write }: Query, doubt: string): FolkmootError {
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
