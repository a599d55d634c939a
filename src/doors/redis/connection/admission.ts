/** Finds the command of a request, and answers the request itself if the connection may not run it. */

import { NO_LEASE_TEXT } from '../../../cluster/catalog/catalog-lease.ts';
import type { TransactionContext, TransactionState } from '../execution/transaction-state.ts';
import { arityText, ErrorText, unknownCommandText, unknownSubcommandText } from '../protocol/errors.ts';
import type { Request } from '../protocol/request.ts';
import type { ClientConnection } from '../server/connection-view.ts';
import { infoText } from '../server/info.ts';
import { type Command, CommandKind } from '../table/command-table.ts';

type ConnectionCommand = Command<ClientConnection>;

/** How the first line of an HTTP request with a body begins, and a line of each. */
const HTTP_WORDS = ['POST', 'HOST:'];
const HTTP_WORD_MAX = 5;

/** What a client of RESP2 may send while it listens: it could not tell other answers from messages. */
const WHILE_LISTENING = new Set(
  'subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe ping quit reset'.split(' '),
);

/** What a node answers that cannot confirm its users: probes, the way to other nodes, and the state of the connection. */
const WITHOUT_LEASE = new Set(
  `ping quit reset multi discard unwatch select readonly readwrite info client|setname client|setinfo
  cluster|info cluster|slots cluster|shards cluster|nodes cluster|myid`.split(/\s+/),
);

export class Admission {
  readonly #connection: TransactionContext & { readonly restoringText: string };
  readonly #transaction: TransactionState;
  #missedTransaction = false;
  #missedSelect = false;

  constructor(connection: TransactionContext & { readonly restoringText: string }, transaction: TransactionState) {
    this.#connection = connection;
    this.#transaction = transaction;
  }

  /** Something was refused while the node started: the rest of a pipeline would run outside its transaction, or in the wrong database. */
  get hasMissedContext(): boolean {
    return this.#missedTransaction || this.#missedSelect;
  }

  /** Undefined when the request has been dealt with. */
  admit(request: Request, hasLease: boolean): ConnectionCommand | undefined {
    const command = this.#find(request);
    if (command === undefined) return undefined;
    if (!command.arityFits(request.count)) this.#refuseArity(command);
    else if (this.#connection.isLoading) this.#answerWhileLoading(command);
    else if (!hasLease && !needsNoLease(command, request)) this.#refuseWithoutLease(command);
    else {
      const refusal = this.#refusalOf(command, request);
      if (refusal === undefined) return command;
      this.refuse(refusal);
    }
    return undefined;
  }

  /** Whether CLIENT PAUSE holds it back. */
  isPaused(command: ConnectionCommand): boolean {
    const mode = this.#connection.door.clients.pauseMode;
    if (mode === 'none' || command.fullName.startsWith('client|')) return false;
    return mode === 'all' || command.isWrite || command.isPublish || command.fullName === 'exec';
  }

  /** An error before the command is run: it also spoils a transaction under way. */
  refuse(text: string): void {
    this.#transaction.spoil();
    this.#connection.replyError(text);
  }

  #find(request: Request): ConnectionCommand | undefined {
    const command = this.#connection.door.table.find(request);
    if (command === undefined) {
      this.#refuseUnknown(request);
      return undefined;
    }
    if (command.subcommands === undefined || request.count < 2) return command;
    const sub = command.subcommands.get(request.word(1));
    if (sub !== undefined || command.kind !== CommandKind.container) return sub ?? command;
    this.refuse(unknownSubcommandText(request.string(1), command.spec.name));
    return undefined;
  }

  #refusalOf(command: ConnectionCommand, request: Request): string | undefined {
    const connection = this.#connection;
    if (!connection.authenticated && command.needsAuth) return connection.door.acl.refuseStranger(connection.origin);
    const refusal = connection.refusalOf(command, request);
    if (refusal !== undefined) return refusal;
    if (command.isScript && connection.kind === 'cluster' && connection.door.scripts.shunsClusters(request))
      return "ERR Can not run script on cluster, 'no-cluster' flag is set.";
    if (!connection.isListening || connection.resp3 || WHILE_LISTENING.has(command.fullName)) return undefined;
    return `ERR Can't execute '${command.fullName}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context`;
  }

  #refuseWithoutLease({ fullName }: ConnectionCommand): void {
    this.refuse(`CLUSTERDOWN ${NO_LEASE_TEXT}`);
    if (fullName === 'exec') this.#transaction.reset();
  }

  #refuseUnknown(request: Request): void {
    const connection = this.#connection;
    if (request.length(0) <= HTTP_WORD_MAX && HTTP_WORDS.includes(request.word(0))) {
      // As in Redis: a page of some site has made a browser send commands here, in the body of an HTTP request.
      connection.door.logger.warn({ client: connection.remote }, 'redis: a connection was closed, it spoke HTTP');
      connection.destroy();
      return;
    }
    const args = request.rest(1).map((bytes) => bytes.latin1Slice());
    this.refuse(unknownCommandText(request.string(0), args));
  }

  #refuseArity(command: ConnectionCommand): void {
    const text = arityText(command.fullName);
    if (command.fullName !== 'exec') {
      this.refuse(text);
      return;
    }
    // An EXEC that is itself wrong ends the transaction, as in Redis.
    this.#transaction.reset();
    this.#connection.replyError(`EXECABORT Transaction discarded because of: ${text.slice('ERR '.length)}`);
  }

  /** Clients ask INFO whether they have to wait. It tells no more than that: nobody has logged in. */
  #answerWhileLoading({ fullName: name }: ConnectionCommand): void {
    const connection = this.#connection;
    if (name === 'info') {
      const text = infoText(connection, ['persistence'], []);
      connection.replyBytes(Buffer.from(`$${text.length}\r\n${text}\r\n`, 'latin1'));
      return;
    }
    const starting = connection.door.topology.view().clusterId === '' ? ErrorText.noCluster : ErrorText.loading;
    connection.replyError(connection.restoringText === '' ? starting : `LOADING ${connection.restoringText}`);
    if (name === 'quit') connection.closeAfterReplies();
    else if (name === 'select') this.#missedSelect = true;
    else if (name === 'multi' || name === 'watch') this.#missedTransaction = true;
    else if (name === 'exec' || name === 'discard') this.#missedTransaction = false;
  }
}

function needsNoLease({ fullName }: ConnectionCommand, request: Request): boolean {
  // With more arguments HELLO may log in.
  return WITHOUT_LEASE.has(fullName) || (fullName === 'hello' && request.count <= 2);
}
