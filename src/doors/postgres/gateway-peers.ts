/**
 * What the gateways of a cluster ask each other. A request is one byte for its kind, and then its argument. Arguments and results are
 * checked where they arrive. A request that cannot be read is answered with nothing.
 */
import {
  count,
  flag,
  listOf,
  oneOf,
  optional,
  orNull,
  parseAs,
  recordOf,
  type Shape,
  type TypeOf,
  text,
  tupleOf,
} from '../../base/shape.ts';
import { type NodeId, type NodeView, type Router, Service } from '../../cluster/view.ts';
import { FIRST_GROUP, type GroupId } from './servers.ts';

/** A session matches when all that is given does. */
const sessionFilter = recordOf({ pid: optional(count), user: optional(text), database: optional(text) });
export type SessionFilter = TypeOf<typeof sessionFilter>;

const sessionRow = recordOf({
  /** As the client was told at its log-in. */
  pid: count,
  node: text,
  user: text,
  database: text,
  port: oneOf('primary', 'read'),
  address: text,
  state: oneOf('active', 'idle in transaction', 'idle', 'replication'),
  /** Its row in pg_stat_activity, while it has a connection. */
  backendPid: orNull(count),
});
export type SessionRow = TypeOf<typeof sessionRow>;

interface Codec<T> {
  encode(value: T): Buffer;
  /** Undefined when the bytes are something else. */
  decode(bytes: Buffer): T | undefined;
}

function json<T>(shape: Shape<T>): Codec<T> {
  return {
    encode: (value) => Buffer.from(JSON.stringify(value)),
    decode: (bytes) => parseAs(shape, bytes),
  };
}

const EMPTY = Buffer.alloc(0);
const nothing: Codec<null> = { encode: () => EMPTY, decode: () => null };
const name: Codec<string> = { encode: (value) => Buffer.from(value), decode: String };
const outcome: Codec<boolean> = { encode: (isDone) => Buffer.of(Number(isDone)), decode: ([byte]) => byte === 1 };

/** The first group is left out. */
const group: Codec<GroupId> = {
  encode: (id) => (id === FIRST_GROUP ? EMPTY : Buffer.from(String(id))),
  decode: (bytes) => (bytes.length === 0 ? FIRST_GROUP : json(count).decode(bytes)),
};

const databaseInGroup: Codec<{ readonly database: string; readonly group: GroupId }> = {
  encode: ({ database, group }) => Buffer.from(group === FIRST_GROUP ? database : `${database}\0${group}`),
  decode: (bytes) => {
    const [database = '', digits = ''] = String(bytes).split('\0');
    const id = group.decode(Buffer.from(digits));
    return id === undefined ? undefined : { database, group: id };
  },
};

const cancelKey: Codec<{ readonly processId: number; readonly key: Buffer }> = {
  encode: ({ processId, key }) => {
    const head = Buffer.alloc(4);
    head.writeInt32BE(processId);
    return Buffer.concat([head, key]);
  },
  decode: (bytes) => (bytes.length > 4 ? { processId: bytes.readInt32BE(), key: bytes.subarray(4) } : undefined),
};

interface Call<Argument, Result> {
  readonly kind: number;
  readonly argument: Codec<Argument>;
  readonly result: Codec<Result>;
}

export const Ask = {
  cancel: { kind: 1, argument: cancelKey, result: nothing },
  /** Answered when the idle clients of that database can be seen by PostgreSQL. */
  leave: { kind: 2, argument: databaseInGroup, result: nothing },
  renew: { kind: 3, argument: nothing, result: nothing },
  /** Whether the group's primary has the roles of the catalog now. */
  roles: { kind: 4, argument: group, result: outcome },
  countOfUser: { kind: 5, argument: name, result: json(count) },
  spare: { kind: 6, argument: name, result: nothing },
  /** The process id, the signal, and the role that sends it. */
  signal: { kind: 7, argument: json(tupleOf(count, oneOf('cancel', 'terminate'), text)), result: json(flag) },
  countInDatabase: { kind: 8, argument: name, result: json(count) },
  functionsChanged: { kind: 9, argument: name, result: nothing },
  sessions: { kind: 10, argument: json(sessionFilter), result: json(listOf(sessionRow)) },
  terminate: { kind: 11, argument: json(sessionFilter), result: json(listOf(sessionRow)) },
  revoked: { kind: 12, argument: nothing, result: nothing },
} as const satisfies Record<string, Call<unknown, unknown>>;

type Handler<C> =
  C extends Call<infer Argument, infer Result> ? (argument: Argument, reply: (result: Result) => void) => void : never;
export type GatewayHandlers = { readonly [Name in keyof typeof Ask]: Handler<(typeof Ask)[Name]> };

export function serveGateways(router: Pick<Router, 'serve'>, handlers: GatewayHandlers): void {
  const calls: [string, Call<unknown, unknown>][] = Object.entries(Ask);
  router.serve(Service.postgresGateway, (_from, request, respond) => {
    const [handler, call] = calls.find(([, { kind }]) => kind === request[0]) ?? [];
    const argument = call?.argument.decode(request.subarray(1));
    if (call === undefined || argument === undefined) return respond(EMPTY);
    const handle = handlers[handler as keyof GatewayHandlers] as Handler<typeof call>;
    handle(argument, (result) => respond(call.result.encode(result)));
  });
}

/** `done` gets undefined when there was no answer. */
export function ask<Argument, Result>(
  router: Pick<Router, 'call'>,
  node: NodeId,
  call: Call<Argument, Result>,
  argument: Argument,
  done: (result: Result | undefined) => void,
): void {
  const request = Buffer.concat([Buffer.of(call.kind), call.argument.encode(argument)]);
  router.call(node, Service.postgresGateway, request, (reply) =>
    done(reply === null ? undefined : call.result.decode(reply)),
  );
}

export interface PeerReply<Result> {
  readonly node: NodeView;
  /** Undefined when there was no answer. */
  readonly result: Result | undefined;
}

/** Asks the other nodes that are alive. */
export function askOthers<Argument, Result>(
  router: Router,
  call: Call<Argument, Result>,
  argument: Argument,
  done?: (replies: PeerReply<Result>[]) => void,
  isMeant = (_node: NodeId): boolean => true,
): void {
  const { nodes, self } = router.view();
  const others = nodes.filter(({ id, alive }) => alive && id !== self && isMeant(id));
  const replies: PeerReply<Result>[] = [];
  if (others.length === 0) done?.(replies);
  for (const node of others) {
    ask(router, node.id, call, argument, (result) => {
      if (replies.push({ node, result }) === others.length) done?.(replies);
    });
  }
}
