/** CLUSTER: what clients and tools read of the cluster. What changes it is not done through this port. */
import { SLOT_COUNT } from '../../../cluster/view.ts';
import { runStep } from '../execution/fan-out.ts';
import { keysOfSlot, narrowSightOf } from '../execution/key-search.ts';
import { ErrorText, replyError } from '../protocol/errors.ts';
import type { PendingReply } from '../protocol/pending-reply.ts';
import { writeTree } from '../protocol/reply-tree.ts';
import { ReplyForm, type ReplyHolder, ReplyWriter, replyBytes } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { slotOf } from '../protocol/slot.ts';
import { clusterInfoText, clusterNodes, nodesText, writeShards, writeSlots } from '../server/cluster-replies.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import type { CommandFlag, CommandSpec } from '../table/command-spec.ts';
import { helpCommand } from '../table/help.ts';
import { slotStats } from './cluster-slot-stats.ts';
import { changeErrorText } from './scripting.ts';

type Answer = (connection: ClientConnection, request: Request, reply: ReplyWriter) => void;
type Start = (connection: ClientConnection, request: Request, pending: PendingReply) => void;

const plain: readonly CommandFlag[] = ['stale'];
const administrative: readonly CommandFlag[] = ['admin', 'stale'];
const changing: readonly CommandFlag[] = ['admin', 'stale', 'no_async_loading'];
const unsteady = ['nondeterministic_output'] as const;

function sub(
  name: string,
  since: string,
  arity: number,
  summary: string,
  answer: Answer,
  tips: readonly string[] = [],
): CommandSpec {
  return { name, group: 'cluster', since, summary, complexity: 'O(N), N nodes', arity, flags: plain, tips, answer };
}

function later(name: string, since: string, arity: number, summary: string, start: Start): CommandSpec {
  return {
    name,
    group: 'cluster',
    since,
    summary,
    complexity: 'O(N), N keys',
    arity,
    flags: plain,
    tips: unsteady,
    start,
  };
}

const PLACEMENT =
  'ERR slots are placed by the cluster itself; see `folkmoot tablets`, and `folkmoot drain NODE` to empty a node';
const MEMBERSHIP = 'ERR nodes join with `folkmoot start --join` and leave with `folkmoot remove NODE`';
const FAILOVER = 'ERR leaders move by themselves; to empty a node use `folkmoot drain NODE`';
const EPOCH = 'ERR epochs are kept by the cluster itself';

function refused(name: string, since: string, arity: number, refusal: string): CommandSpec {
  return {
    name,
    group: 'cluster',
    since,
    summary: 'Not supported: the error says what to do instead.',
    arity,
    flags: changing,
    refusal,
  };
}

/** On the single-endpoint port there is no cluster to be seen, so that clients do not try to be clever. */
function onClusterPort(answer: Answer): Answer {
  return (connection, request, reply) => {
    if (connection.kind !== 'cluster') throw replyError('ERR This instance has cluster support disabled');
    answer(connection, request, reply);
  };
}

/** Bytes that are made once per version of the view. */
function cachedReply(connection: ClientConnection, kind: string, write: (reply: ReplyWriter) => void): Buffer {
  return connection.door.topology.cached(`${kind}:${connection.resp3 ? 3 : 2}`, () => {
    const writer = new ReplyWriter();
    writer.begin(connection.resp3);
    write(writer);
    const holder: ReplyHolder = { replyForm: ReplyForm.none, replyBuffer: Buffer.alloc(0), replyStart: 0, replyEnd: 0 };
    writer.takeInto(holder);
    return replyBytes(holder);
  });
}

function cached(kind: string, write: (reply: ReplyWriter, connection: ClientConnection) => void): Answer {
  return onClusterPort((connection, _request, reply) =>
    reply.constant(cachedReply(connection, kind, (writer) => write(writer, connection))),
  );
}

/** Whether replicas are named is a setting, so it is part of what the bytes are kept under. */
const slots: Answer = onClusterPort((connection, _request, reply) => {
  const { configuration, topology } = connection.door;
  // node-redis keeps one role for each address. From 6.4 on it fails to connect if a master is also named as a replica.
  const namesReplicas = configuration.announceReplicas && !connection.libraryName.startsWith('node-redis');
  const kind = namesReplicas ? 'slots with replicas' : 'slots';
  reply.constant(cachedReply(connection, kind, (writer) => writeSlots(writer, topology, namesReplicas)));
});

function slotArgument(request: Request, text: string): number {
  const slot = request.integer(2);
  if (slot === undefined) throw replyError(ErrorText.notInteger);
  if (slot < 0n || slot >= BigInt(SLOT_COUNT)) throw replyError(text);
  return Number(slot);
}

const countKeysInSlot: Start = (connection, request, pending) => {
  const slot = slotArgument(request, 'ERR Invalid slot');
  runStep(connection.door, slot, (reply) => pending.finishWith(reply), '@COUNT', String(slot), String(slot));
};

const getKeysInSlot: Start = (connection, request, pending) => {
  const slot = slotArgument(request, 'ERR Invalid slot or number of keys');
  const count = request.integer(3);
  if (count === undefined) throw replyError(ErrorText.notInteger);
  if (count < 0n) throw replyError('ERR Invalid slot or number of keys');
  const limit = String(count > 1_000_000n ? 1_000_000n : count);
  const { door, resp3 } = connection;
  const sight = narrowSightOf(connection);
  if (sight === null) {
    runStep(door, slot, (reply) => pending.finishWith(reply), '@SLOTKEYS', String(slot), String(slot), limit);
    return;
  }
  const reply = new ReplyWriter();
  keysOfSlot(connection, slot, Number(limit), sight).then(
    (keys) => pending.finishMerged(reply, resp3, () => writeTree(reply, keys)),
    (failure: unknown) => pending.finishError(changeErrorText(failure)),
  );
};

const links: Answer = (connection, _request, reply) => {
  const { topology } = connection.door;
  const { self } = topology.view();
  const peers = clusterNodes(topology).filter((node) => node.id !== self && node.connected);
  // What is connected is so both ways.
  const all = peers.flatMap((peer) => [{ peer, direction: 'to' } as const, { peer, direction: 'from' } as const]);
  reply.array(all.length);
  for (const { peer, direction } of all) {
    reply.map(6);
    reply.text('direction');
    reply.text(direction);
    reply.text('node');
    reply.text(peer.redisId);
    for (const name of ['create-time', 'send-buffer-allocated', 'send-buffer-used']) {
      reply.text(name);
      reply.integer(0);
    }
    reply.text('events');
    reply.text('rw');
  }
};

/** A node has no replicas of its own: its tablets have, on other masters. */
const replicas: Answer = (connection, request, reply) => {
  const id = request.string(2).toLowerCase();
  if (!clusterNodes(connection.door.topology).some((node) => node.redisId === id)) {
    throw replyError(`ERR Unknown node ${request.string(2)}`);
  }
  reply.array(0);
};

function ownId(connection: ClientConnection): string {
  const { topology } = connection.door;
  return topology.node(topology.view().self)?.redisId ?? '0'.repeat(40);
}

export const cluster = {
  name: 'CLUSTER',
  group: 'cluster',
  since: '3.0.0',
  summary: 'Tells about the cluster.',
  complexity: 'Depends on subcommand.',
  arity: -2,
  flags: [],
  subcommands: [
    refused('ADDSLOTS', '3.0.0', -3, PLACEMENT),
    refused('ADDSLOTSRANGE', '7.0.0', -4, PLACEMENT),
    refused('BUMPEPOCH', '3.0.0', 2, EPOCH),
    refused('CANCELSLOTMIGRATIONS', '9.0.0', 2, PLACEMENT),
    {
      ...sub(
        'COUNT-FAILURE-REPORTS',
        '3.0.0',
        3,
        'Always 0: nodes do not report each other.',
        (connection, request, reply) => {
          const id = request.string(2).toLowerCase();
          if (!clusterNodes(connection.door.topology).some((node) => node.redisId === id)) {
            throw replyError(`ERR Unknown node ${request.string(2)}`);
          }
          reply.integer(0);
        },
      ),
      flags: administrative,
    },
    later('COUNTKEYSINSLOT', '3.0.0', 3, 'Counts the keys of a slot.', countKeysInSlot),
    refused('DELSLOTS', '3.0.0', -3, PLACEMENT),
    refused('DELSLOTSRANGE', '7.0.0', -4, PLACEMENT),
    refused('FAILOVER', '3.0.0', -2, FAILOVER),
    refused('FLUSHSLOT', '9.0.0', -3, PLACEMENT),
    refused('FLUSHSLOTS', '3.0.0', 2, PLACEMENT),
    refused('FORGET', '3.0.0', 3, MEMBERSHIP),
    later('GETKEYSINSLOT', '3.0.0', 4, 'Lists keys of a slot.', getKeysInSlot),
    sub('GETSLOTMIGRATIONS', '9.0.0', 2, 'Always empty.', (_connection, _request, reply) => reply.array(0)),
    helpCommand(
      'CLUSTER',
      'cluster',
      '5.0.0',
      ['COUNTKEYSINSLOT <slot>', 'Count the keys of a slot.'],
      ['GETKEYSINSLOT <slot> <count>', 'List keys of a slot.'],
      ['INFO', 'Tell how the cluster is.'],
      ['KEYSLOT <key>', 'Return the slot of a key.'],
      ['LINKS', 'Tell about the connections to other nodes.'],
      ['MYID', 'Return the id of this node.'],
      ['MYSHARDID', 'Return the id of this node.'],
      ['NODES', 'Tell about all nodes.'],
      ['SHARDS', 'Tell which node leads which slots.'],
      ['SLOT-STATS (SLOTSRANGE <first> <last>|ORDERBY <metric> [LIMIT <count>] [ASC|DESC])', 'Tell the load of slots.'],
      ['SLOTS', 'Tell which node leads which slots.'],
    ),
    sub(
      'INFO',
      '3.0.0',
      2,
      'Tells how the cluster is.',
      cached('info', (reply, connection) => reply.verbatim(clusterInfoText(connection.door.topology))),
      unsteady,
    ),
    sub('KEYSLOT', '3.0.0', 3, 'Returns the slot of a key.', (_connection, request, reply) =>
      reply.integer(slotOf(request.buffer, request.start(2), request.end(2))),
    ),
    sub('LINKS', '7.0.0', 2, 'Tells about the connections to other nodes.', links, unsteady),
    refused('MEET', '3.0.0', -4, MEMBERSHIP),
    refused('MIGRATESLOTS', '9.0.0', -4, PLACEMENT),
    sub('MYID', '3.0.0', 2, 'Returns the id of this node.', (connection, _request, reply) =>
      reply.text(ownId(connection)),
    ),
    sub('MYSHARDID', '7.2.0', 2, 'Returns the id of this node.', (connection, _request, reply) =>
      reply.text(ownId(connection)),
    ),
    sub(
      'NODES',
      '3.0.0',
      2,
      'Tells about all nodes.',
      cached('nodes', (reply, connection) => reply.verbatim(nodesText(connection.door.topology))),
      unsteady,
    ),
    {
      ...sub('REPLICAS', '5.0.0', 3, 'Always empty: all nodes are masters.', replicas, unsteady),
      flags: administrative,
    },
    refused('REPLICATE', '3.0.0', -3, MEMBERSHIP),
    refused('RESET', '3.0.0', -2, MEMBERSHIP),
    refused('SAVECONFIG', '3.0.0', 2, EPOCH),
    refused('SET-CONFIG-EPOCH', '3.0.0', 3, EPOCH),
    refused('SETSLOT', '3.0.0', -4, PLACEMENT),
    sub(
      'SHARDS',
      '7.0.0',
      2,
      'Tells which node leads which slots.',
      cached('shards', (reply, connection) => writeShards(reply, connection.door.topology)),
      unsteady,
    ),
    { ...sub('SLAVES', '3.0.0', 3, 'Always empty: all nodes are masters.', replicas, unsteady), flags: administrative },
    {
      ...later('SLOT-STATS', '8.0.0', -4, 'Counts the keys of the slots that this node leads.', slotStats),
      note: 'With `cluster-slot-stats-enabled` also their time and bytes, without protocol framing and replication.',
    },
    sub('SLOTS', '3.0.0', 2, 'Tells which node leads which slots, and who replicates them.', slots, unsteady),
    refused('SYNCSLOTS', '9.0.0', -3, PLACEMENT),
  ],
} as const satisfies CommandSpec;
