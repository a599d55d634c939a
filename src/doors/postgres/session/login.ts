/**
 * A client from its first byte to the end of its log-in.
 *
 *   start-up packet: (TLS | GSS refused)* -> cancel request -> end
 *                                        \-> start-up -> (SCRAM | MD5 | nothing, after a certificate) -> session
 *
 * A client without TLS may be told anything by anybody in between, so what came in clear together with the wish for TLS ends the
 * connection (CVE-2021-23222).
 */

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { type Origin, originOf } from '../../../base/client-origin.ts';
import type { Timer } from '../../../base/clock.ts';
import { plainAddress } from '../../../base/networks.ts';
import { needsOnlyCertificate, objectionTo, type Login as UserLogin } from '../../../cluster/access/login-rules.ts';
import { isMd5Answer } from '../../../cluster/access/md5-password.ts';
import { scramPasswordsOf, sharesSalt } from '../../../cluster/access/overlap.ts';
import type { Role } from '../../../cluster/access/role.ts';
import { SCRAM_ITERATIONS, type ScramVerifier } from '../../../cluster/access/scram.ts';
import { isWellKnownVerifier } from '../../../cluster/access/well-known-logins.ts';
import { localUserOf, loginAt } from '../../common/local-socket.ts';
import {
  connectDenied,
  databaseIsFull,
  type Failure,
  loginEnded,
  loginsTurnedOn,
  noReplicationOnStandby,
  noServer,
  noUserName,
  otherMachineRefused,
  passwordFailed,
  protocolViolation,
  queueTimeout,
  replicationRefused,
  restoring,
  startingUp,
  startupTimeout,
  throttled,
  tlsRequired,
  tooManyClients,
  tooManySessions,
  unsupportedProtocol,
} from '../errors.ts';
import type { DatabaseGateway } from '../groups/database-gateway.ts';
import type { GroupGateway } from '../groups/group-gateway.ts';
import type { PoolKind } from '../pool/kinds.ts';
import { Client, StartupCode } from '../protocol/codes.ts';
import {
  ANSWER_PLAIN,
  ANSWER_TLS,
  AUTHENTICATION_OK,
  AUTHENTICATION_SCRAM,
  authenticationMd5,
  backendKeyData,
  errorResponse,
  negotiateVersion,
  parameterStatus,
  READY_IDLE,
  saslContinue,
  saslFinal,
} from '../protocol/messages.ts';
import { CLIENT_ADDRESS } from '../sql/own-settings.ts';
import { READ_ONLY_DEFAULT } from '../sql/read-only.ts';
import type { Admission, Applicant } from './admission.ts';
import { ClientSession, type SessionStart } from './client-session.ts';
import type { LoginContext } from './login-context.ts';
import { decoyVerifier, ScramExchange } from './scram.ts';
import { SessionSettings } from './settings.ts';
import { readStartup, type StartupOptions } from './startup-options.ts';
import { Welcome } from './welcome.ts';

const PACKET_BYTES_MAX = 10_000;
const TLS_HANDSHAKE = 0x16;
const MINOR_MAX = 2;
const KEY_BYTES = 4;
/** From 3.2 on. */
const LONG_KEY_BYTES = 32;
const MD5_SALT_BYTES = 4;
/** A replication connection has no pool to wait in. */
const HELD_RETRY_MS = 50;
const NOTHING = Buffer.alloc(0);

/** Settings that a session cannot have later; clients that want the same ones share connections. */
const AT_START = new Set([
  'ignore_system_indexes',
  'jit_debugging_support',
  'jit_profiling_support',
  'local_preload_libraries',
  'log_connections',
  'log_disconnections',
  'post_auth_delay',
  // RESET ROLE goes back to it.
  'role',
  'session_preload_libraries',
]);

/** By what PostgreSQL reports, which is the same for most clients. */
const greetings = new WeakMap<SessionSettings, Buffer>();

function statusOf({ values }: SessionSettings): Buffer {
  return Buffer.concat([...values].map(([name, value]) => parameterStatus(name, value)));
}

export class Login {
  readonly #host: LoginContext;
  readonly #kind: PoolKind;
  readonly #from: string;
  #socket: Socket;
  #received: Buffer = NOTHING;
  #state: 'packet' | 'upgrading' | 'scram' | 'proof' | 'waiting' | 'starting' | 'done' = 'packet';
  #isSecure: boolean;
  #options: StartupOptions | null = null;
  #minor = 0;
  #exchange: ScramExchange | null = null;
  #md5Salt: Buffer = NOTHING;
  /** What the exchange has begun with: the newest password, or a decoy. */
  #verifier: ScramVerifier | undefined;
  /** A rule forbids this login, which goes on like that of an unknown user. */
  #isObjected = false;
  /** Null where nobody has to say who they are. */
  #login: UserLogin | null = null;
  #applicant: Applicant | null = null;
  /** Where it has applied. */
  #asked: GroupGateway | null = null;
  #welcome: Welcome | null = null;
  /** Takes it out of the throttle's line. */
  #stopWaiting: (() => void) | null = null;
  #deadline: Timer;

  constructor(host: LoginContext, kind: PoolKind, socket: Socket) {
    this.#host = host;
    this.#kind = kind;
    this.#socket = socket;
    this.#from = socket.remoteAddress ?? '';
    this.#isSecure = localUserOf(socket) !== undefined;
    host.lobby.enter(this, this.#from);
    this.#deadline = this.#newDeadline();
    this.#listen();
  }

  #newDeadline(): Timer {
    const { clock, limits } = this.#host;
    return clock.after(limits.startup_ms, () => this.#refuse(this.#whyLate()));
  }

  /** The session that is about to begin; null while nobody has logged in. */
  get starting(): Pick<StartupOptions, 'user' | 'database'> | null {
    return this.#state === 'starting' ? this.#options : null;
  }

  /** Roles or certificates have changed, maybe while it waits for a server. */
  accessChanged(): void {
    const login = this.#login;
    const { access } = this.#host;
    if (this.#state !== 'starting') return;
    if (login === null && access.isRequired) this.#refuse(loginsTurnedOn());
    else if (login !== null && access.hasEnded(login)) this.#refuse(loginEnded(login.role.name));
  }

  destroy(): void {
    this.#welcome?.end();
    this.#socket.destroy();
    this.#done();
  }

  get #origin(): Origin {
    return originOf(this.#socket, 'postgres');
  }

  /** Only once it has logged in. */
  get #database(): DatabaseGateway {
    return this.#host.databaseOf(this.#options?.database ?? '');
  }

  /** A client that has logged in has waited for a server, which is no fault of its own. */
  #whyLate(): Failure {
    if (this.#state !== 'starting') return startupTimeout();
    const { limits } = this.#host;
    const { routes } = this.#database;
    const failure = routes.isHeld(this.#kind)
      ? noServer(routes.view.reason)
      : (this.#welcome?.pool.whyNoConnection(limits.startup_ms) ?? queueTimeout(limits.startup_ms));
    return { ...failure, severity: 'FATAL' };
  }

  #listen(): void {
    const socket = this.#socket;
    socket.on('data', this.#onData);
    socket.on('error', this.#onEnd);
    socket.on('close', this.#onEnd);
    socket.on('end', this.#onEnd);
    socket.resume();
  }

  #unlisten(): void {
    const socket = this.#socket;
    socket.off('data', this.#onData);
    socket.off('error', this.#onEnd);
    socket.off('close', this.#onEnd);
    socket.off('end', this.#onEnd);
  }

  readonly #onEnd = (): void => this.destroy();

  readonly #onData = (chunk: Buffer): void => {
    this.#received = this.#received.length === 0 ? chunk : Buffer.concat([this.#received, chunk]);
    if (this.#state === 'packet' && !this.#isSecure && this.#received[0] === TLS_HANDSHAKE) {
      // TLS from the first byte on, as libpq 17 can.
      this.#upgrade(true);
      return;
    }
    if (this.#state === 'waiting' && this.#received.length > PACKET_BYTES_MAX)
      this.#refuse(protocolViolation('too much data before the end of authentication'));
    else this.#takeAll();
  };

  #takeAll(): void {
    while (this.#state === 'packet' || this.#state === 'scram' || this.#state === 'proof') {
      const hasType = this.#state !== 'packet';
      const at = hasType ? 1 : 0;
      const received = this.#received;
      if (received.length < at + 4) return;
      const length = received.readUInt32BE(at);
      if (length < (hasType ? 4 : 8) || length > PACKET_BYTES_MAX) {
        this.#refuse(protocolViolation('invalid length of startup packet'));
        return;
      }
      if (received.length < at + length) return;
      this.#received = received.subarray(at + length);
      if (!hasType) this.#packet(received.subarray(0, length));
      else if (received[0] === Client.password) this.#password(received.subarray(5, 1 + length));
      else this.#refuse(protocolViolation(`expected ${this.#exchange === null ? 'password' : 'SASL'} response`));
    }
  }

  #packet(packet: Buffer): void {
    const code = packet.readUInt32BE(4);
    switch (code) {
      case StartupCode.gss:
        this.#socket.write(ANSWER_PLAIN);
        return;
      case StartupCode.tls:
        if (this.#host.secure === null || this.#isSecure) this.#socket.write(ANSWER_PLAIN);
        else if (this.#received.length > 0)
          this.#refuse(protocolViolation('received unencrypted data after SSL request'));
        else this.#upgrade(false);
        return;
      case StartupCode.cancel:
        if (packet.length > 12)
          this.#host.clusterSessions.cancel(packet.readInt32BE(8), Buffer.from(packet.subarray(12)));
        this.#socket.end();
        this.#done();
        return;
      default:
        this.#startup(code >>> 16, code & 0xffff, packet.subarray(8));
    }
  }

  #upgrade(isDirect: boolean): void {
    const { secure } = this.#host;
    if (secure === null) {
      this.destroy();
      return;
    }
    this.#state = 'upgrading';
    this.#unlisten();
    const plain = this.#socket;
    plain.pause();
    if (isDirect) {
      plain.unshift(this.#received);
      this.#received = NOTHING;
    } else plain.write(ANSWER_TLS);
    const onClose = (): void => this.#done();
    plain.once('close', onClose);
    secure(plain, (socket) => {
      plain.off('close', onClose);
      if (this.#state !== 'upgrading') {
        socket.destroy();
        return;
      }
      this.#socket = socket;
      this.#isSecure = true;
      this.#state = 'packet';
      this.#listen();
    });
  }

  #startup(major: number, minor: number, body: Buffer): void {
    if (major !== StartupCode.protocol3) {
      this.#refuse(unsupportedProtocol(major, minor));
      return;
    }
    const options = readStartup(body);
    const failure = this.#objection(options);
    if (options === null || failure !== null) {
      this.#refuse(failure ?? protocolViolation('invalid startup packet layout: expected terminator as last byte'));
      return;
    }
    this.#options = options;
    this.#minor = Math.min(minor, MINOR_MAX);
    if (minor > MINOR_MAX || options.protocolOptions.length > 0) {
      this.#socket.write(negotiateVersion((StartupCode.protocol3 << 16) | this.#minor, options.protocolOptions));
    }
    const { access } = this.#host;
    if (!access.isRequired || localUserOf(this.#socket) === options.user) {
      this.#begin([AUTHENTICATION_OK]);
      return;
    }
    const role = access.roles.get(options.user);
    const origin = this.#origin;
    this.#isObjected = objectionTo(role, origin) !== null;
    // A client without a password hangs up when it is asked for one, so the refusal is logged now.
    if (this.#isObjected) access.noteRefusal(options.user, origin, 'postgres');
    else if (role !== undefined && needsOnlyCertificate(role) && access.mayLogIn(role)) {
      access.noteSuccess(options.user, this.#from);
      this.#begin([AUTHENTICATION_OK]);
      return;
    }
    this.#verifier =
      this.#passwordsOf(options.user).at(-1) ??
      decoyVerifier(access.decoySecret.bytes(), options.user, SCRAM_ITERATIONS);
    if (this.#verifier.md5 !== undefined) {
      this.#md5Salt = randomBytes(MD5_SALT_BYTES);
      this.#state = 'proof';
      this.#socket.write(authenticationMd5(this.#md5Salt));
      return;
    }
    this.#exchange = new ScramExchange(this.#verifier);
    this.#state = 'scram';
    this.#socket.write(AUTHENTICATION_SCRAM);
  }

  /** None for who may not log in now, or from here. */
  #passwordsOf(user: string): readonly ScramVerifier[] {
    const { access } = this.#host;
    const role = access.roles.get(user);
    const mayLogIn = role !== undefined && access.mayLogIn(role) && objectionTo(role, this.#origin) === null;
    return mayLogIn ? scramPasswordsOf(role) : [];
  }

  #objection(options: StartupOptions | null): Failure | null {
    if (options === null) return null;
    if (!this.#host.knowsUsers) return startingUp();
    const { access } = this.#host;
    if (access.shutsOut(this.#origin)) return otherMachineRefused(access.refuseShutOut(this.#origin));
    if (this.#host.isRestoring) return restoring(this.#host.isStandby);
    if (this.#host.tlsRequired && !this.#isSecure) return tlsRequired();
    if (options.user === '') return noUserName();
    if (options.failure !== null) return options.failure;
    const mayReplicate = options.replication === 'logical' && this.#kind === 'primary';
    if (options.replication !== 'none' && !mayReplicate) return replicationRefused();
    if (mayReplicate && this.#host.isStandby) return noReplicationOnStandby();
    return null;
  }

  /** A step of SASL, or the only one of MD5. */
  #password(body: Buffer): void {
    const exchange = this.#exchange;
    if (exchange !== null && this.#state === 'scram') {
      const nameEnd = body.indexOf(0);
      const mechanism = body.toString('latin1', 0, Math.max(0, nameEnd));
      const first = mechanism === 'SCRAM-SHA-256' ? body.toString('utf8', nameEnd + 5) : '';
      const answer = exchange.begin(first);
      if (answer === null) this.#refuse(protocolViolation('malformed SCRAM message'));
      else {
        this.#state = 'proof';
        this.#socket.write(saslContinue(answer));
      }
      return;
    }
    this.#checkInTurn(body);
  }

  #checkInTurn(proof: Buffer): void {
    const { access } = this.#host;
    const user = this.#options?.user ?? '';
    if (access.throttle.isOpen(user, this.#from)) {
      this.#checkProof(proof);
      return;
    }
    this.#state = 'waiting';
    // The line has its own limit, and the wait must not use up the time in which a server is found.
    this.#deadline.cancel();
    const kept = Buffer.from(proof);
    const done = (hasTurn: boolean): void => {
      this.#deadline = this.#newDeadline();
      // The node may have lost touch with the cluster meanwhile, and with it the present passwords.
      const failure = hasTurn ? this.#objection(this.#options) : throttled();
      if (failure === null) this.#checkProof(kept);
      else this.#refuse(failure);
    };
    this.#stopWaiting = access.waitForTurn({ user, address: this.#from, sends: 'proof', done }, 'postgres');
  }

  /** Null unless the proof is of that password; else what the client is told. */
  #answerTo(proof: Buffer, verifier: ScramVerifier): Buffer[] | null {
    if (this.#verifier === undefined || !sharesSalt(verifier, this.#verifier)) return null;
    const { md5 } = verifier;
    if (md5 !== undefined) return isMd5Answer(md5, this.#md5Salt, proof) ? [AUTHENTICATION_OK] : null;
    const signature = this.#exchange?.finish(proof.toString('utf8'), verifier) ?? null;
    return signature === null ? null : [saslFinal(signature), AUTHENTICATION_OK];
  }

  /** The role may have changed since the exchange began. */
  #checkProof(proof: Buffer): void {
    const { access, statistics } = this.#host;
    const user = this.#options?.user ?? '';
    const passwords = this.#passwordsOf(user);
    for (const verifier of passwords) {
      const answer = this.#answerTo(proof, verifier);
      if (answer === null) continue;
      if (access.needsRealLogin(this.#origin) && isWellKnownVerifier(user, verifier)) {
        statistics.loginsFailed += 1;
        this.#refuse(otherMachineRefused(access.refuseWellKnown(user, this.#origin)));
        return;
      }
      access.noteSuccess(user, this.#from);
      this.#begin(answer);
      return;
    }
    // A name that nobody has must not be told by the time that the answer takes.
    if (passwords.length === 0 && this.#verifier !== undefined) this.#answerTo(proof, this.#verifier);
    statistics.loginsFailed += 1;
    statistics.monitor.failed('denied');
    const ended = passwords.length === 0 ? [] : access.endedPasswordsOf(user);
    if (ended.some((verifier) => this.#answerTo(proof, verifier) !== null))
      access.noteEndedPassword(user, this.#from, 'postgres');
    else access.noteFailure(user, this.#from, 'postgres', this.#isObjected);
    this.#refuse(passwordFailed(user));
  }

  /** The client is who it says. `words`: what it is told when the session is there. */
  #begin(words: Buffer[]): void {
    const options = this.#options;
    if (options === null) return;
    const { user } = options;
    if (this.#host.isFull(this.#host.access.isSuperuser(user))) {
      this.#refuse(tooManyClients());
      return;
    }
    this.#state = 'starting';
    this.#host.lobby.leave(this);
    this.#host.access.audit?.record({
      event: 'login',
      door: 'postgres',
      user,
      from: this.#from,
      database: options.database,
    });
    const role = this.#host.access.roles.get(user);
    if (role !== undefined && this.#host.access.isRequired) this.#login = loginAt(this.#socket, role, 'postgres');
    const goOn = (): void => this.#checkLimit(role, words, options);
    const { roles } = this.#database.group;
    if (role === undefined || role.postgres !== undefined) roles.whenCurrent(goOn);
    // It is new, and PostgreSQL may still have an old one of that name.
    else roles.committed(goOn);
  }

  #checkLimit(role: Role | undefined, words: Buffer[], options: StartupOptions): void {
    const max = role?.sessions_max;
    if (max === undefined || role?.superuser === true) {
      this.#checkCatalogs(words, options);
      return;
    }
    this.#host.clusterSessions.count('user', options.user, (count) => {
      if (count <= max) this.#checkCatalogs(words, options);
      else if (this.#state === 'starting') this.#refuse(tooManySessions(options.user));
    });
  }

  #checkCatalogs(words: Buffer[], options: StartupOptions): void {
    if (this.#state !== 'starting') return;
    const { user } = options;
    const { database, group } = this.#database;
    const answered = (admission: Admission | null): void => {
      if (group === this.#database.group) this.#admit(words, options, admission);
      else this.#checkCatalogs(words, options);
    };
    this.#asked = group;
    this.#applicant = { kind: this.#kind, user, database, replicates: options.replication === 'logical', answered };
    group.admissions.check(this.#applicant);
  }

  #admit(words: Buffer[], options: StartupOptions, admission: Admission | null): void {
    const refuse = (failure: Failure): void => this.#refuseWith(Buffer.concat([...words, errorResponse(failure)]));
    if (admission === null) {
      refuse({ ...noServer(this.#database.routes.view.reason), severity: 'FATAL' });
      return;
    }
    const { mayConnect, sessions_max } = admission;
    if (!mayConnect) refuse(connectDenied(options.database));
    else if (sessions_max === null) this.#welcomeIt(words, options, admission);
    else {
      this.#host.clusterSessions.count('database', options.database, (count) => {
        if (count <= sessions_max) this.#welcomeIt(words, options, admission);
        else if (this.#state === 'starting') refuse(databaseIsFull(options.database));
      });
    }
  }

  #welcomeIt(words: Buffer[], options: StartupOptions, admission: Admission): void {
    if (this.#state !== 'starting') return;
    const database = this.#database;
    if (options.replication === 'logical') {
      if (database.routes.isHeld('primary') || (admission.isClosed && database.wasArriving(database.now_ms))) {
        this.#host.clock.after(HELD_RETRY_MS, () => this.#checkCatalogs(words, options));
        return;
      }
      this.#socket.write(Buffer.concat(words));
      this.#unlisten();
      this.#done();
      database.group.consumers.begin(
        this.#socket,
        { ...options, database: database.database },
        this.#host.clusterSessions.nextProcessId(),
        this.#received,
        this.#login,
      );
      return;
    }
    const { user, own } = options;
    const settings = new Map(options.settings);
    if (admission.wantsAddress) settings.set(CLIENT_ADDRESS, plainAddress(this.#socket.remoteAddress));
    // A server of this port may become the primary, or the primary may be read for lack of standbys.
    if (this.#kind === 'read') settings.set(READ_ONLY_DEFAULT, 'on');
    // From the start, so that RESET ALL does not lift it. But a log-in trigger may write where it finds itself on the primary.
    const startsReadOnly = this.#kind === 'read' && !admission.hasLoginTrigger;
    const atStart = [...settings].filter(
      ([name]) => AT_START.has(name) || (startsReadOnly && name === READ_ONLY_DEFAULT),
    );
    for (const [name] of atStart) settings.delete(name);
    const known = SessionSettings.of(settings);
    const pool = this.#host.poolOf(this.#kind, database, user, SessionSettings.of(atStart));
    pool.admit(admission);
    this.#welcome = new Welcome(database, pool, known, own.mode, (welcomed) => {
      if (Buffer.isBuffer(welcomed)) {
        this.#refuseWith(Buffer.concat([...words, welcomed]));
        return;
      }
      this.#run(words, database, {
        ...welcomed,
        socket: this.#socket,
        login: this.#login,
        pool,
        processId: this.#host.clusterSessions.nextProcessId(),
        key: randomBytes(this.#minor >= 2 ? LONG_KEY_BYTES : KEY_BYTES),
        settings: known,
        causalReads: own.causalReads,
      });
    });
    this.#welcome.begin();
  }

  #run(words: Buffer[], database: DatabaseGateway, start: SessionStart): void {
    const session = new ClientSession(database, start);
    // The server of a demoted cluster is a primary for the sake of its backup. libpq must not choose it as one.
    const { reported } = start;
    const told = database.routes.refusesWrites
      ? SessionSettings.of(new Map(reported.values).set('in_hot_standby', 'on'))
      : reported;
    words.push(greetings.getOrInsertComputed(told, statusOf), backendKeyData(start.processId, start.key), READY_IDLE);
    this.#socket.write(Buffer.concat(words));
    this.#unlisten();
    this.#done();
    this.#host.begun(session, database);
    session.run(this.#received, start.connection);
  }

  #refuse(failure: Failure): void {
    this.#refuseWith(errorResponse(failure));
  }

  #refuseWith(bytes: Buffer): void {
    const socket = this.#socket;
    this.#welcome?.end();
    this.#unlisten();
    socket.on('error', () => undefined);
    socket.end(bytes, () => socket.destroy());
    socket.resume();
    this.#done();
  }

  #done(): void {
    if (this.#state === 'done') return;
    this.#state = 'done';
    this.#deadline.cancel();
    this.#stopWaiting?.();
    if (this.#applicant !== null) this.#asked?.admissions.forget(this.#applicant);
    this.#host.lobby.leave(this);
    this.#host.loginEnded(this);
  }
}
