/**
 * One logical replication connection: a WAL sender of the primary for this client alone.
 *
 * Invariants:
 * 1. Whatever the server says is passed on only when a quorum has the log behind it. So the consumer sees no change, and
 *    confirms no position, that the next primary lacks.
 * 2. The sender never has the name of a voter, under which its confirmations would acknowledge commits. Queries are sent
 *    one at a time, so a new name is seen before streaming can begin under it.
 * 3. A slot is marked for copying to the standbys before it is streamed.
 */

import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { Login } from '../../../cluster/access/login-rules.ts';
import type { NodeId } from '../../../cluster/view.ts';
import {
  connectionEnded,
  type Failure,
  protocolViolation,
  replicationDenied,
  replicationRefused,
  rightsChangeRefused,
  settingRefused,
  shuttingDown,
  standbyNameRefused,
  tooManyConsumers,
} from '../errors.ts';
import { OWN_DATABASE } from '../pool/questions.ts';
import type { QuorumWait } from '../pool/quorum-wait.ts';
import type { Rows } from '../pool/server-connection.ts';
import { Burst } from '../protocol/burst.ts';
import { Client, Server } from '../protocol/codes.ts';
import { FrameError, FrameReader, frameSizes } from '../protocol/frame-reader.ts';
import { errorResponse, query, startup, textAt } from '../protocol/messages.ts';
import type { SessionContext } from '../session/session-context.ts';
import { literal } from '../session/settings.ts';
import type { StartupOptions } from '../session/startup-options.ts';
import { effectsOnceRaised } from '../sql/effects.ts';

const HEADER_BYTES = 5;
const WHOLE_MAX = 1_024 * 1_024;
const CLIENT_SIZES = frameSizes(-1, {
  [Client.query]: WHOLE_MAX,
  [Client.copyData]: 0,
  [Client.copyDone]: 0,
  [Client.copyFail]: 0,
  [Client.terminate]: 0,
});
const SERVER_SIZES = frameSizes(0, {
  [Server.authentication]: WHOLE_MAX,
  [Server.parameterStatus]: WHOLE_MAX,
  [Server.readyForQuery]: WHOLE_MAX,
});
/** Collected while the last batch waits for the quorum or for the client. */
const BATCH_BYTES_MAX = 4 * 1_024 * 1_024;
/** PostgreSQL's default. The cluster's own is for standbys, which answer every second. */
const SENDER_TIMEOUT = '60s';
/** Beside one for each standby: a copy and a backup take two each. */
const SPARE_SENDERS = 4;
const COUNT_SENDERS = `SELECT current_setting('max_wal_senders'), count(*) FROM pg_stat_activity
  WHERE backend_type = 'walsender' AND datid IS NOT NULL`;
/** Only from version 17 on. To mark a temporary slot would drop it, and to mark one in use would wait for it. */
const MARKABLE = '{"failover": false, "temporary": false, "active": false}';

const VOTER_NAME = /^n\d+\.e\d+$/i;
const STREAMS = /^\s*(?:START_REPLICATION|BASE_BACKUP|UPLOAD_MANIFEST)\b/i;
const STREAMS_SLOT = /^\s*START_REPLICATION\s+SLOT\s+("\w+"|\w+)\s+LOGICAL\b/i;
/** A subscriber makes these for one table's first copy, and begins again if they are lost. */
const TABLE_SYNC_SLOT = /^pg_\d+_sync_/;

export interface ConsumerStart {
  readonly login: Login | null;
  readonly socket: Socket;
  readonly options: StartupOptions;
  readonly processId: number;
  readonly waits: Record<'committed' | 'flushed', QuorumWait>;
  readonly closed: () => void;
}

export class ConsumerSession {
  readonly login: Login | null;
  readonly processId: number;
  readonly user: string;
  readonly database: string;
  readonly node: NodeId;
  readonly epoch: number;
  /** Its row in pg_stat_activity; null before the server has said. */
  backendPid: number | null = null;
  readonly #host: SessionContext;
  readonly #start: ConsumerStart;
  readonly #socket: Socket;
  readonly #server: Duplex;
  readonly #fromClient = new FrameReader(CLIENT_SIZES);
  readonly #fromServer = new FrameReader(SERVER_SIZES);
  /** `marking`: the answers are to the gateway's own command. */
  #state: 'opening' | 'idle' | 'querying' | 'checking' | 'marking' | 'streaming' | 'closed' = 'opening';
  /** The client's command that waits while its slot is marked. */
  #command: Buffer | null = null;
  #batch = new Burst();
  #batchBytes = 0;
  /** The batch has answers to SQL, which may have committed without waiting. */
  #batchMayCommit = false;
  #isPassing = false;
  #isMidMessage = false;
  #hasServerEnded = false;

  constructor(host: SessionContext, start: ConsumerStart) {
    this.#host = host;
    this.#start = start;
    this.#socket = start.socket;
    this.processId = start.processId;
    this.login = start.login;
    this.user = start.options.user;
    this.database = start.options.database;
    this.node = host.routes.primary;
    this.epoch = host.routes.epoch;
    this.#server = host.servers.connect(this.node);
  }

  get address(): string {
    return this.#socket.remoteAddress ?? '';
  }

  /** `first`: what the client has sent already. */
  run(first: Buffer): void {
    const { user, database } = this;
    const server = this.#server;
    for (const event of ['error', 'end', 'close']) {
      this.#socket.on(event, () => this.destroy());
      server.on(event, () => this.#serverEnded());
    }
    this.#socket.on('data', (chunk: Buffer) => this.#received(chunk));
    this.#socket.on('drain', () => this.#pass());
    server.on('data', (chunk: Buffer) => this.#answered(chunk));
    server.on('drain', () => this.#takeMessages());
    const settings = Object.fromEntries(this.#start.options.settings);
    // A consumer keeps a slot's snapshot in an idle transaction for as long as its first copy takes.
    const defaults = { wal_sender_timeout: SENDER_TIMEOUT, idle_in_transaction_session_timeout: '0' };
    server.write(startup({ ...defaults, ...settings, user, database, replication: 'database' }));
    this.#received(first);
  }

  terminate(failure: Failure = shuttingDown()): void {
    if (this.#state === 'closed') return;
    const socket = this.#socket;
    if (this.#isMidMessage || socket.writableNeedDrain) this.destroy();
    else {
      this.#close();
      socket.end(errorResponse(failure), () => socket.destroy());
      socket.resume();
    }
  }

  destroy(): void {
    this.#close();
    this.#socket.destroy();
  }

  #close(): void {
    if (this.#state === 'closed') return;
    this.#state = 'closed';
    this.#server.destroy();
    this.#start.closed();
  }

  #received(chunk: Buffer): void {
    this.#fromClient.push(chunk);
    this.#takeMessages();
  }

  #takeMessages(): void {
    const reader = this.#fromClient;
    try {
      while (this.#state !== 'closed' && reader.next()) {
        const isQuery = reader.type === Client.query;
        const isHeld = this.#state === 'opening' || this.#state === 'checking' || this.#state === 'marking';
        if (isHeld || (isQuery && this.#state !== 'idle')) {
          reader.unread();
          break;
        }
        const bytes = reader.chunk.subarray(reader.start, reader.end);
        if (!isQuery) this.#server.write(bytes);
        else if (reader.rest > 0)
          this.terminate(protocolViolation('the query is too long for a replication connection'));
        else this.#query(bytes);
      }
    } catch (error) {
      if (!(error instanceof FrameError)) throw error;
      this.terminate(protocolViolation(error.message));
    }
    if (this.#state === 'closed') return;
    if (reader.hasMore || this.#server.writableNeedDrain) this.#socket.pause();
    else this.#socket.resume();
  }

  #query(bytes: Buffer): void {
    const text = bytes.toString('utf8', HEADER_BYTES);
    const slot = STREAMS_SLOT.exec(text)?.[1];
    if (slot !== undefined) this.#stream(slot, bytes);
    else if (STREAMS.test(text)) this.terminate(replicationRefused());
    else this.#runSql(bytes);
  }

  /** PostgreSQL looks at REPLICATION only when a sender starts. */
  #stream(slot: string, command: Buffer): void {
    const name = slot.startsWith('"') ? slot.slice(1, -1) : slot.toLowerCase();
    const question = `SELECT EXISTS (SELECT FROM pg_roles WHERE rolname = ${literal(this.user)} AND (rolreplication OR rolsuper)),
      EXISTS (SELECT FROM pg_replication_slots s WHERE slot_name = '${name}' AND to_jsonb(s) @> '${MARKABLE}')`;
    this.#state = 'checking';
    this.#ask(question, ([mayReplicate, isMarkable]) => {
      if (mayReplicate !== 't') {
        this.terminate(replicationDenied(this.user));
        return;
      }
      const marks = isMarkable === 't' && !TABLE_SYNC_SLOT.test(name);
      this.#state = marks ? 'marking' : 'streaming';
      this.#command = marks ? command : null;
      this.#server.write(marks ? query(`ALTER_REPLICATION_SLOT ${slot} (FAILOVER true)`) : command);
      this.#takeMessages();
    });
  }

  /** On another connection. Without an answer the session ends. */
  #ask(sql: string, done: (row: Rows[number]) => void): void {
    this.#host.questions.ask(this.node, OWN_DATABASE, sql, this.#host.limits.wait_ms, (rows) => {
      if (rows === null) this.#lost();
      else if (this.#state !== 'closed') done(rows[0] ?? []);
    });
  }

  #runSql(bytes: Buffer): void {
    const { user, database, address } = this;
    const effects = effectsOnceRaised(bytes, HEADER_BYTES, bytes.length - 1);
    if (effects !== null && (effects.refused !== '' || (effects.demotesSelf && user === 'postgres'))) {
      this.terminate(settingRefused(effects.refused || 'role'));
      return;
    }
    if (effects?.roles === true || effects?.revokes === true) {
      this.terminate(rightsChangeRefused());
      return;
    }
    for (const text of effects?.definitions ?? []) {
      this.#host.access.audit?.record({ event: 'statement', door: 'postgres', user, from: address, database, text });
    }
    if (effects?.functions === true) this.#host.functionsChanged(database);
    this.#state = 'querying';
    this.#server.write(bytes);
  }

  #answered(chunk: Buffer): void {
    const reader = this.#fromServer;
    reader.push(chunk);
    while (this.#state !== 'closed' && reader.next()) {
      const { type, start, end } = reader;
      if (type === Server.parameterStatus) this.#checkName(reader.chunk, start, end);
      if (type === Server.backendKeyData && end - start > 8)
        this.backendPid = reader.chunk.readInt32BE(start + HEADER_BYTES);
      if (this.#state !== 'marking' && type !== Server.authentication) {
        this.#batch.add(reader.chunk, start, end);
        this.#batchBytes += end - start;
        this.#batchMayCommit ||= this.#state === 'querying';
      }
      if (type === Server.readyForQuery) this.#ready();
    }
    if (this.#batchBytes >= BATCH_BYTES_MAX) this.#server.pause();
    this.#pass();
  }

  #checkName(chunk: Buffer, start: number, end: number): void {
    if (textAt(chunk, start + HEADER_BYTES, end) !== 'application_name') return;
    const name = textAt(chunk, start + HEADER_BYTES + 'application_name\0'.length, end) ?? '';
    if (VOTER_NAME.test(name)) this.terminate(standbyNameRefused(name));
  }

  #ready(): void {
    const command = this.#command;
    this.#command = null;
    if (this.#state === 'opening') this.#checkRoom();
    else {
      this.#state = command === null ? 'idle' : 'streaming';
      if (command !== null) this.#server.write(command);
      this.#takeMessages();
    }
  }

  /** With its own sender among those that are counted, so that two who come together cannot both take the last place. */
  #checkRoom(): void {
    this.#ask(COUNT_SENDERS, ([senders_max, consumers]) => {
      const max = Number(senders_max) - SPARE_SENDERS - (this.#host.routes.view.servers.length - 1);
      if (Number(consumers) > max) this.terminate(tooManyConsumers(max));
      else {
        this.#state = 'idle';
        this.#pass();
        this.#takeMessages();
      }
    });
  }

  #pass(): void {
    if (this.#isPassing || this.#state === 'closed' || this.#socket.writableNeedDrain) return;
    if (this.#state === 'opening' && !this.#hasServerEnded) return;
    if (this.#batchBytes === 0) {
      if (this.#hasServerEnded) this.#lost();
      return;
    }
    const batch = this.#batch;
    const isMidMessage = this.#fromServer.rest > 0;
    const wait = this.#start.waits[this.#batchMayCommit ? 'committed' : 'flushed'];
    this.#host.statistics.bytesOut += this.#batchBytes;
    this.#batch = new Burst();
    this.#batchBytes = 0;
    this.#batchMayCommit = false;
    this.#isPassing = true;
    this.#server.resume();
    wait.wait(this, (isSafe) => {
      this.#isPassing = false;
      if (!isSafe) this.#lost();
      if (this.#state === 'closed') return;
      batch.flush(this.#socket);
      this.#isMidMessage = isMidMessage;
      this.#pass();
    });
  }

  /** Its last words are passed on first. */
  #serverEnded(): void {
    this.#hasServerEnded = true;
    this.#pass();
  }

  #lost(): void {
    this.terminate(connectionEnded('The connection to PostgreSQL was lost.'));
  }
}
