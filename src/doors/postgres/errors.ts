/**
 * Errors that the gateway itself tells clients, in PostgreSQL's words where PostgreSQL has words for them. What is `FATAL` ends the
 * connection, as there.
 */

import { RESTORING_TEXT } from '../../cluster/backup/records.ts';
import { COPYING_TEXT } from '../../cluster/catalog/standby-record.ts';

export interface Failure {
  readonly severity: 'NOTICE' | 'WARNING' | 'ERROR' | 'FATAL';
  /** SQLSTATE. */
  readonly code: string;
  readonly message: string;
  readonly detail: string;
  readonly hint: string;
  /** PostgreSQL's function that says so. */
  readonly routine?: string;
}

function failure(severity: Failure['severity'], code: string, message: string, detail = '', hint = ''): Failure {
  return { severity, code, message, detail, hint };
}

/**
 * A statement that the client was told another shape of rows for. With the name of PostgreSQL's function, by which drivers know that they
 * have to prepare it anew.
 */
export function shapeChanged(): Failure {
  return { ...failure('ERROR', '0A000', 'cached plan must not change result type'), routine: 'RevalidateCachedQuery' };
}

export function diskFull(): Failure {
  const hint = 'Free some space; folkmoot pg status says where. To drop tables meanwhile, use BEGIN READ WRITE.';
  return failure('ERROR', '53100', 'the disk is full: writes are refused until there is room', '', hint);
}

export function protocolViolation(message: string): Failure {
  return failure('FATAL', '08P01', message);
}

export function unsupportedProtocol(major: number, minor: number): Failure {
  const text = `unsupported frontend protocol ${major}.${minor}: server supports 3.0 to 3.2`;
  return failure('FATAL', '0A000', text);
}

export function noUserName(): Failure {
  return failure('FATAL', '28000', 'no PostgreSQL user name specified in startup packet');
}

export function badSwitch(word: string): Failure {
  const hint = 'Write settings in options as -c name=value, with a backslash before each space in a value.';
  return failure('FATAL', '42601', `invalid command-line argument for server process: ${word}`, '', hint);
}

export function unknownOwnSetting(name: string): Failure {
  const hint = 'A client can give folkmoot.pool_mode and folkmoot.causal_reads.';
  return failure('FATAL', '42704', `unrecognized configuration parameter "${name}"`, '', hint);
}

export function badOwnSetting(name: string, value: string, values: string): Failure {
  return failure('FATAL', '22023', `invalid value for parameter "${name}": "${value}"`, '', `Give ${values}.`);
}

export function tlsRequired(): Failure {
  return failure('FATAL', '28000', 'connections without TLS are not taken here', '', 'Connect with sslmode=require.');
}

/** `why` has the remedy too, since some drivers show no hint. */
export function otherMachineRefused(why: string): Failure {
  return failure('FATAL', '28000', why);
}

export function loginsTurnedOn(): Failure {
  return connectionEnded('The cluster asks its clients to log in now.');
}

export function replicationRefused(): Failure {
  const hint =
    'The cluster makes its own standbys; pg_dump makes a copy. Use replication=database on the port to the primary.';
  return failure('FATAL', '0A000', 'replication connections pass the gateway only for logical decoding', '', hint);
}

export function replicationDenied(user: string): Failure {
  return failure('FATAL', '42501', `role "${user}" may not stream changes`, '', 'It needs the REPLICATION attribute.');
}

export function rightsChangeRefused(): Failure {
  const hint = 'Use an ordinary connection.';
  return failure('FATAL', '0A000', 'a replication connection cannot change roles or revoke rights', '', hint);
}

export function standbyNameRefused(name: string): Failure {
  const hint = 'Choose another application_name.';
  return failure('FATAL', '42939', `"${name}" is reserved for the standbys of the cluster`, '', hint);
}

export function tooManyConsumers(max: number): Failure {
  const detail = "The primary's other WAL senders are kept for standbys, readers and copies.";
  return failure('FATAL', '53300', `the cluster takes at most ${max} replication connections`, detail);
}

export function passwordFailed(user: string): Failure {
  return failure('FATAL', '28P01', `password authentication failed for user "${user}"`);
}

/** Who may log in is not known yet. */
export function startingUp(): Failure {
  return failure('FATAL', '57P03', 'the database system is starting up');
}

export function restoring(isStandby: boolean): Failure {
  return failure('FATAL', '57P03', isStandby ? COPYING_TEXT : RESTORING_TEXT);
}

export function noReplicationOnStandby(): Failure {
  return failure('FATAL', '25006', 'this cluster is a standby: replicate from its primary');
}

export function throttled(): Failure {
  return failure('FATAL', '28000', 'too many failed log-ins from this address', '', 'Try again in some seconds.');
}

export function tooManyClients(): Failure {
  return failure('FATAL', '53300', 'sorry, too many clients already');
}

export function noRoomToListen(): Failure {
  const detail = 'Each node takes one for each database in which its clients listen.';
  const hint = 'Raise the limit: folkmoot pg set max_connections ...';
  return failure('FATAL', '53300', 'the server has no connection to spare for LISTEN', detail, hint);
}

export function tooManySessions(user: string): Failure {
  return failure('FATAL', '53300', `too many connections for role "${user}"`);
}

export function databaseIsFull(database: string): Failure {
  return failure('FATAL', '53300', `too many connections for database "${database}"`);
}

export function connectDenied(database: string): Failure {
  const detail = 'User does not have CONNECT privilege.';
  return failure('FATAL', '42501', `permission denied for database "${database}"`, detail);
}

export function startupTimeout(): Failure {
  return failure('FATAL', '08006', 'canceling authentication due to timeout');
}

/** Nothing of the statement was done. `reason`: why there is no server, in a line; '' when all are busy. */
export function noServer(reason: string): Failure {
  return failure('ERROR', '57P03', 'the database system is not accepting connections', reason, 'Try again.');
}

/** Nothing of the statement was done. */
export function queueTimeout(waited_ms: number): Failure {
  const detail = `Every connection of this role and database to PostgreSQL was busy for ${waited_ms} ms; nothing was done.`;
  const hint = 'Raise the size of the pool: ALTER ROLE ... SET folkmoot.pool_size = 40.';
  return noSlots(detail, hint);
}

/** As `queueTimeout`, where a larger pool would not help. */
export function serverCrowded(waited_ms: number): Failure {
  const detail = `The server had no room for another connection of this role and database for ${waited_ms} ms; nothing was done.`;
  const hint =
    'GET /api/postgres/pools on each node shows who has the connections. Make room: folkmoot pg set max_connections ..., and raise folkmoot.server_connections if that is set.';
  return noSlots(detail, hint);
}

export function noSlots(detail: string, hint: string): Failure {
  return failure('ERROR', '53300', 'remaining connection slots are in use', detail, hint);
}

/** It did not commit. */
export function connectionEnded(why: string): Failure {
  const detail = `${why} A transaction that was open has been rolled back.`;
  return failure('FATAL', '57P01', 'terminating connection due to administrator command', detail, 'Connect again.');
}

export function roleRemoved(user: string): Failure {
  return connectionEnded(`The role "${user}" has been removed.`);
}

export function loginEnded(user: string): Failure {
  return connectionEnded(`The role "${user}" may no longer log in from this address, or with this certificate.`);
}

/** It may have committed or not. */
export function outcomeUnknown(why: string): Failure {
  const detail = `${why} Whether the last transaction has been committed is not known.`;
  return failure('FATAL', '08007', 'transaction resolution unknown', detail, 'Connect again and look.');
}

export function cancelled(): Failure {
  return failure('ERROR', '57014', 'canceling statement due to user request');
}

export function timedOutWaiting(): Failure {
  const detail = 'The statement waited for a connection to PostgreSQL; nothing was done.';
  return failure('ERROR', '57014', 'canceling statement due to statement timeout', detail);
}

export function tooManyNotifications(): Failure {
  return failure('FATAL', '53400', 'too many notifications wait for the end of a transaction');
}

export function shuttingDown(): Failure {
  return failure('FATAL', '57P01', 'terminating connection due to administrator command');
}

export function tooManyStatements(limit: number): Failure {
  return failure('FATAL', '53400', `more than ${limit} prepared statements in one session`);
}

export function statementsTooLarge(of: 'session' | 'node', limit_bytes: number): Failure {
  const text = `the prepared statements of this ${of} take more than ${limit_bytes} bytes of memory`;
  return failure('ERROR', '53200', text, '', 'Deallocate statements, or send values as parameters.');
}

export function settingRefused(name: string): Failure {
  const hint = 'It is managed by the cluster, which keeps acknowledged transactions by it.';
  return failure('FATAL', '55P02', `parameter "${name}" cannot be changed`, '', hint);
}

export function rolesNotKnown(): Failure {
  const detail = 'PostgreSQL has it, and the cluster follows as soon as it can.';
  return failure('WARNING', '01000', 'not every node knows of the change of roles yet', detail);
}

export function outOfMemory(reason: string): Failure {
  return failure('FATAL', '53200', reason);
}

export function idleSession(): Failure {
  return failure('FATAL', '57P05', 'terminating connection due to idle-session timeout');
}

/** `words`: PostgreSQL's own, which do not say where the limit comes from. */
export function idleTransaction(words: string): Failure {
  const detail =
    'The transaction was idle for longer than idle_in_transaction_session_timeout, and has been rolled back.';
  const hint =
    'Lift the limit with "folkmoot pg set idle_in_transaction_session_timeout 0". A value that is set for the session, role or database comes first.';
  return failure('FATAL', '25P03', words, detail, hint);
}

export function unloggedIsLocal(): Failure {
  const detail = 'Its contents are not replicated, and even a planned restart of a node can move the primary.';
  const hint = 'Use ALTER TABLE ... SET LOGGED for data that must survive.';
  return failure('NOTICE', '00000', 'an unlogged relation is reset when the primary changes', detail, hint);
}

export function notificationsMissed(): Failure {
  return connectionEnded(
    'The connection that listened for this session was lost, so it may have missed notifications.',
  );
}

export function signalPassedOn(processId: number): Failure {
  const detail = 'It takes effect if the session exists and is of your role, or you are a superuser.';
  return failure('NOTICE', '00000', `the signal for PID ${processId} was passed on to its gateway`, detail);
}

/** The code is that of PostgreSQL's own conflicts with recovery. */
export function notReplayed(isBlocking: boolean): Failure {
  return {
    severity: 'ERROR',
    code: '40001',
    message: 'the standby of this transaction cannot show all acknowledged writes',
    detail: isBlocking
      ? 'The primary has locked a table that this transaction has read, so the standby waits for the transaction to end.'
      : 'The standby does not follow the primary.',
    hint: 'Repeat the transaction. One with ISOLATION LEVEL REPEATABLE READ waits only before its first query.',
  };
}
