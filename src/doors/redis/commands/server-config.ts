/** CONFIG. */

import { commandsByName } from '../acl/command-access.ts';
import { DATABASE_COUNT } from '../keys/databases.ts';
import { globMatches } from '../keys/glob.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import { Constant, type ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { failed } from '../server/configuration.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandSpec } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { certainReplicas, fewerReplicasText } from './generic-wait.ts';
import { changesAll } from './scripting.ts';

const shared = {
  group: 'server',
  complexity: 'O(N), N settings',
  flags: ['admin', 'noscript', 'loading', 'stale'],
} as const;

const NOT_PROTECTED =
  "ERR CONFIG SET failed (possibly related to argument 'protected-mode') - other machines get in as the user default. Give that user a password, or start the node without --auth=off";

/** Settings whose value is a fact of the node, or of the connection's port. */
function effectiveValue(connection: ClientConnection, name: string, value: string): string {
  if (name === 'port') {
    const ports = connection.door.ports();
    return String(connection.kind === 'cluster' ? ports.cluster : ports.single);
  }
  if (name === 'protected-mode') return connection.door.acl.isInProtectedMode ? 'yes' : 'no';
  if (name === 'cluster-enabled') return connection.kind === 'cluster' ? 'yes' : 'no';
  if (name === 'databases' && connection.kind === 'single') return String(DATABASE_COUNT);
  return value;
}

/** Returns a promise if a setting of the whole cluster is among them. */
function setAll({ door }: ClientConnection, request: Request): Promise<void> | undefined {
  if (request.count % 2 !== 0) throw replyError(ErrorText.syntax);
  const pairs: [string, string][] = [];
  for (let index = 2; index < request.count; index += 2) pairs.push([request.string(index), request.string(index + 1)]);
  const values = door.configuration.check(pairs);
  if (values.some(([name, value]) => name === 'protected-mode' && value === 'yes') && !door.acl.isInProtectedMode)
    throw replyError(NOT_PROTECTED);
  for (const [name, value] of values) {
    if (/^min-(replicas|slaves)-to-write$/.test(name) && Number(value) > certainReplicas(door))
      throw failed(name, `${fewerReplicasText(door)}; raise the replication factor for more`);
  }
  return door.clusterSettings.set(values);
}

function rewrite({ door }: ClientConnection): Promise<void> | undefined {
  const { obstacle } = door.clusterSettings;
  if (obstacle !== null) throw replyError(`ERR CONFIG REWRITE failed: ${obstacle}`);
  return door.clusterSettings.rewrite();
}

function waysOf(change: typeof setAll): Pick<CommandSpec, 'start' | 'startsInTransaction'> {
  return {
    startsInTransaction: 'settings',
    start(connection, request, pending): void {
      const stored = change(connection, request)?.then(() => Constant.ok);
      if (stored === undefined) pending.finishWith(Constant.ok);
      else changesAll(pending, stored);
    },
  };
}

export const config = {
  name: 'CONFIG',
  group: 'server',
  since: '2.0.0',
  summary: 'Settings of the Redis door.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    {
      ...shared,
      name: 'GET',
      since: '2.0.0',
      summary: 'Returns the settings whose names match.',
      arity: -3,
      startsInTransaction: 'settings',
      answer(connection: ClientConnection, request: Request, reply: ReplyWriter): void {
        const patterns = request.rest(2).map((bytes) => bytes.latin1Slice().toLowerCase());
        const found = connection.door.configuration.get((name) =>
          patterns.some((pattern) => globMatches(pattern, name)),
        );
        reply.map(found.length);
        for (const [name, value] of found) {
          reply.text(name);
          reply.text(effectiveValue(connection, name, value));
        }
      },
    },
    helpCommand(
      'CONFIG',
      'server',
      '5.0.0',
      ['GET <pattern> [...]', 'Return settings and their values.'],
      ['SET <setting> <value> [...]', 'Change settings. Those that have an effect are stored for the whole cluster.'],
      ['RESETSTAT', 'Set the counters of INFO to zero.'],
      ['REWRITE', 'Store what was set on this node before the cluster could store it.'],
    ),
    {
      ...shared,
      name: 'RESETSTAT',
      since: '2.0.0',
      summary: "Sets this node's counters to zero.",
      arity: 2,
      answer(connection: ClientConnection, _request: Request, reply: ReplyWriter): void {
        connection.door.statistics.reset();
        connection.door.executor.timings.slots.clear();
        for (const command of commandsByName(connection.door.table.all()).values()) {
          command.calls = 0;
          command.times = undefined;
        }
        reply.ok();
      },
    },
    {
      ...shared,
      name: 'REWRITE',
      since: '2.8.0',
      summary: 'Stores the settings that this node has taken before the cluster could store them.',
      arity: 2,
      note: 'Seldom has anything to do, since CONFIG SET stores a setting at once.',
      ...waysOf(rewrite),
    },
    {
      ...shared,
      name: 'SET',
      since: '2.0.0',
      summary: 'Changes settings, all or none.',
      arity: -4,
      tips: ['request_policy:all_nodes', 'response_policy:all_succeeded'],
      note: 'See [Settings](#settings).',
      ...waysOf(setAll),
    },
  ],
} as const satisfies CommandSpec;
