/** CLIENT and its sub-commands. */

import { ErrorText, replyError } from '../protocol/errors.ts';
import type { ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection, DoorServices } from '../server/connection-view.ts';
import type { ClientsFound } from '../server/sibling-clients.ts';
import type { CommandFlag, CommandSpec } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { kill } from './client-kill.ts';
import { clientLine, clientType, isKnownClientType } from './client-line.ts';
import { type Caller, type ClientsCommand, NONE_FOUND, waysOf } from './client-machine.ts';
import { isClientText, setClientName } from './client-text.ts';
import { caching, startTracking, trackingInfo, trackingInTransaction } from './client-tracking.ts';

type Answer = (connection: ClientConnection, request: Request, reply: ReplyWriter) => void;

const plain: readonly CommandFlag[] = ['noscript', 'loading', 'stale'];
const administrative: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];

function sub(
  name: string,
  since: string,
  arity: number,
  summary: string,
  flags: readonly CommandFlag[],
  how: Answer | ClientsCommand,
): CommandSpec {
  return {
    name,
    group: 'connection',
    since,
    summary,
    complexity: 'O(1)',
    arity,
    flags,
    categories: ['connection'],
    ...(typeof how === 'function' ? { answer: how } : waysOf(how)),
  };
}

/** Accepts ON or OFF. */
function onOff(request: Request, index: number): boolean {
  const word = request.word(index);
  if (word !== 'ON' && word !== 'OFF') throw replyError(ErrorText.syntax);
  return word === 'ON';
}

function listHere({ door }: Caller, request: Request): ClientsFound {
  let chosen = door.clients.all();
  if (request.count > 2) {
    const option = request.word(2);
    if (option === 'TYPE' && request.count === 4) {
      const type = request.string(3).toLowerCase();
      if (!isKnownClientType(type)) throw replyError(`ERR Unknown client type '${request.string(3)}'`);
      chosen = chosen.filter((client) => clientType(client) === type);
    } else if (option === 'ID' && request.count > 3) {
      const ids = new Set<number>();
      for (let index = 3; index < request.count; index += 1) {
        const id = request.integer(index);
        if (id === undefined || id < 1n) throw replyError('ERR Invalid client ID');
        ids.add(Number(id));
      }
      chosen = chosen.filter((client) => ids.has(client.id));
    } else throw replyError(ErrorText.syntax);
  }
  const now_ms = door.clock.wall_ms();
  return { count: chosen.length, lines: chosen.map((client) => `${clientLine(client, now_ms)}\n`).join('') };
}

function pauseHere({ door }: Caller, request: Request): ClientsFound {
  let mode: 'all' | 'write' = 'all';
  if (request.count === 4) {
    const word = request.word(3);
    if (word !== 'ALL' && word !== 'WRITE') throw replyError('ERR CLIENT PAUSE mode must be WRITE or ALL');
    mode = word === 'ALL' ? 'all' : 'write';
  }
  const duration = request.integer(2);
  if (duration === undefined) throw replyError('ERR timeout is not an integer or out of range');
  if (duration < 0n) throw replyError('ERR timeout is negative');
  door.clients.pause(mode, Math.min(Number(duration), PAUSE_MS_MAX));
  return NONE_FOUND;
}

function unpauseHere({ door }: Caller): ClientsFound {
  door.clients.unpause();
  return NONE_FOUND;
}

/** setTimeout knows no longer one: 24 days. */
const PAUSE_MS_MAX = 2_147_483_647;

const setInfo: Answer = (connection, request, reply) => {
  const attribute = request.string(2).toLowerCase();
  const value = request.string(3);
  if (attribute !== 'lib-name' && attribute !== 'lib-ver') {
    throw replyError(`ERR Unrecognized option '${request.string(2)}'`);
  }
  if (!isClientText(value)) {
    throw replyError(`ERR ${attribute} cannot contain spaces, newlines or special characters.`);
  }
  if (attribute === 'lib-name') connection.libraryName = value;
  else connection.libraryVersion = value;
  reply.ok();
};

const setReplyMode: Answer = (connection, request, reply) => {
  const word = request.word(2);
  if (word === 'ON') {
    connection.replyMode = 'on';
    reply.ok();
  } else if (word === 'OFF') connection.replyMode = 'off';
  else if (word === 'SKIP') {
    if (connection.replyMode === 'on') connection.skipNext();
  } else throw replyError(ErrorText.syntax);
};

function unblockHere({ door: { clients }, isForMachine }: Caller, request: Request): ClientsFound {
  if (request.count > 4) throw replyError(ErrorText.syntax);
  if (request.count === 4 && !['TIMEOUT', 'ERROR'].includes(request.word(3))) {
    throw replyError('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  }
  const id = request.integer(2);
  if (id === undefined) throw replyError(ErrorText.notInteger);
  clients.requireLocal(Number(id), isForMachine);
  const blocked = clients.get(Number(id))?.blocked;
  const isError = request.count === 4 && request.word(3) === 'ERROR';
  if (isError) blocked?.fail('UNBLOCKED client unblocked via CLIENT UNBLOCK');
  else blocked?.timeOut();
  return { count: blocked === undefined ? 0 : 1, lines: '' };
}

const list: ClientsCommand = { perform: listHere, write: (reply, { lines }) => reply.verbatim(lines) };
const pause: ClientsCommand = { perform: pauseHere, write: (reply) => reply.ok() };
const unpause: ClientsCommand = { perform: unpauseHere, write: (reply) => reply.ok() };
const unblock: ClientsCommand = { perform: unblockHere, write: (reply, { count }) => reply.integer(count) };
const OF_MACHINE = new Map(
  Object.entries({ KILL: kill, LIST: list, PAUSE: pause, UNBLOCK: unblock, UNPAUSE: unpause }),
);

/** This process's part of a command that another one of its machine has received. */
export function performForSibling(door: DoorServices, request: Request): ClientsFound {
  return OF_MACHINE.get(request.word(1))?.perform({ door, isForMachine: true }, request) ?? NONE_FOUND;
}

export const client = {
  name: 'CLIENT',
  group: 'connection',
  since: '2.4.0',
  summary: "Commands on this node's connections.",
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    sub('CACHING', '6.0.0', 3, 'Says whether the keys of the next command are tracked.', plain, caching),
    sub('CAPA', '8.0.0', -3, 'Takes note of what the client can do.', plain, (_connection, _request, reply) =>
      reply.ok(),
    ),
    sub('GETNAME', '2.6.9', 2, "Returns the connection's name.", plain, (connection, _request, reply) => {
      if (connection.name === '') reply.null();
      else reply.text(connection.name);
    }),
    sub('GETREDIR', '6.0.0', 2, 'Tells where invalidations go.', plain, ({ tracked }, _request, reply) =>
      reply.integer(tracked?.options.redirect ?? -1),
    ),
    helpCommand(
      'CLIENT',
      'connection',
      '5.0.0',
      ['GETNAME', 'Return the name of this connection.'],
      ['ID', 'Return the id of this connection.'],
      ['INFO', 'Tell about this connection.'],
      ['KILL <ip:port>', 'Close the connection from that address.'],
      ['KILL <option> <value> [...]', 'Close connections by ID, ADDR, LADDR, TYPE, USER, SKIPME, MAXAGE.'],
      ['LIST [TYPE <type>] [ID <id> ...]', "Tell about this node's connections."],
      ['NO-EVICT (ON|OFF)', 'Remembered only: --max-client-buffer-bytes may still close the connection.'],
      ['NO-TOUCH (ON|OFF)', 'Do not count reads as uses of keys.'],
      ['ORDER (CONNECTION|TABLET)', 'Keep the order of all pipelined commands, or only within each tablet.'],
      ['PAUSE <milliseconds> [WRITE|ALL]', "Hold back the commands of this node's connections."],
      ['REPLY (ON|OFF|SKIP)', 'Switch replies to this connection.'],
      ['SETINFO (LIB-NAME|LIB-VER) <text>', 'Tell the name or version of the client library.'],
      ['SETNAME <name>', 'Name this connection.'],
      ['TRACKING (ON|OFF) [REDIRECT <id>] [BCAST [PREFIX <prefix> ...]|OPTIN|OPTOUT]', 'Be told when keys change.'],
      ['TRACKING SYNC', 'Wait until all nodes have told of the changes so far.'],
      ['UNBLOCK <id> [TIMEOUT|ERROR]', 'End the wait of a blocked connection.'],
      ['UNPAUSE', 'End PAUSE.'],
    ),
    sub('ID', '5.0.0', 2, "Returns the connection's id on this node.", plain, (connection, _request, reply) =>
      reply.integer(connection.id),
    ),
    sub(
      'IMPORT-SOURCE',
      '8.1.0',
      3,
      'Always off: no client sees expired keys.',
      administrative,
      (_connection, request, reply) => {
        if (onOff(request, 2)) throw replyError('ERR there is no import mode; use `folkmoot import` to copy data');
        reply.ok();
      },
    ),
    sub('INFO', '6.2.0', 2, 'Tells about this connection.', plain, (connection, _request, reply) =>
      reply.verbatim(`${clientLine(connection, connection.door.clock.wall_ms())}\n`),
    ),
    sub('KILL', '2.4.0', -3, 'Closes connections of this node.', administrative, kill),
    sub('LIST', '2.4.0', -2, "Tells about this node's connections.", administrative, list),
    sub(
      'NO-EVICT',
      '7.0.0',
      3,
      'Remembered only: --max-client-buffer-bytes may still close the connection.',
      administrative,
      (connection, request, reply) => {
        connection.noEvict = onOff(request, 2);
        reply.ok();
      },
    ),
    sub('NO-TOUCH', '7.2.0', 3, 'Keeps reads from counting as uses of keys.', plain, (connection, request, reply) => {
      connection.noTouch = onOff(request, 2);
      reply.ok();
    }),
    sub('ORDER', '7.2.0', 3, 'Chooses the order of pipelined commands.', plain, (connection, request, reply) => {
      const scope = request.word(2);
      if (scope !== 'CONNECTION' && scope !== 'TABLET') throw replyError(ErrorText.syntax);
      connection.order.isAcrossTablets = scope === 'CONNECTION';
      reply.ok();
    }),
    sub('PAUSE', '3.0.0', -3, "Holds back the commands of this node's connections.", administrative, pause),
    sub('REPLY', '3.2.0', 3, 'Switches replies to this connection.', plain, setReplyMode),
    sub('SETINFO', '7.2.0', 4, 'Takes note of the client library.', plain, setInfo),
    sub('SETNAME', '2.6.9', 3, 'Names this connection.', plain, (connection, request, reply) => {
      const name = request.string(2);
      if (!isClientText(name)) {
        throw replyError('ERR Client names cannot contain spaces, newlines or special characters.');
      }
      setClientName(connection, name);
      reply.ok();
    }),
    {
      ...sub(
        'TRACKING',
        '6.0.0',
        -3,
        'Tells the client when keys that it caches change.',
        plain,
        trackingInTransaction,
      ),
      note: 'REDIRECT names a connection of the same node. CLIENT TRACKING SYNC is answered behind the invalidations of all earlier writes.',
      start: startTracking,
    },
    sub('TRACKINGINFO', '6.2.0', 2, 'Tells how keys are tracked.', plain, trackingInfo),
    sub('UNBLOCK', '5.0.0', -3, 'Ends the wait of a blocked connection.', administrative, unblock),
    sub('UNPAUSE', '6.2.0', 2, 'Ends CLIENT PAUSE.', administrative, unpause),
  ],
} as const satisfies CommandSpec;
