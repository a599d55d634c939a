/**
 * A client of the sentinel port. It has the few commands of a sentinel, answered one after the other. Its channels are not the
 * cluster's, so that no other client can announce a failover.
 */
import type { Socket } from 'node:net';
import { NO_LEASE_TEXT } from '../../../cluster/catalog/catalog-lease.ts';
import type { BufferingClient } from '../../common/client-memory.ts';
import { DEFAULT_REDIS_USER } from '../acl/acl.ts';
import { bracketed } from '../commands/client-line.ts';
import { Authentication } from '../connection/authentication.ts';
import { globMatches } from '../keys/glob.ts';
import { arityText, clientErrorText, ErrorText, replyError, unknownCommandText } from '../protocol/errors.ts';
import { Constant, ReplyWriter } from '../protocol/reply-writer.ts';
import type { Request } from '../protocol/request.ts';
import { ProtocolError, RespParser } from '../protocol/resp-parser.ts';
import { REDIS_VERSION } from '../protocol/version.ts';
import { answerSentinel, infoOf, type Sentinel, writeTexts } from './sentinel-replies.ts';

/** Of one argument, and of replies that the client has not read. A request may have twice as many. */
const BYTES_MAX = 64 * 1024;
const SUBSCRIPTIONS_MAX = 64;
const CHANNEL_LENGTH_MAX = 128;
const LEASE_POLL_MS = 20;
const BEFORE_LOGIN = ['AUTH', 'HELLO', 'QUIT'];

const writer = new ReplyWriter();

export class SentinelConnection implements BufferingClient {
  readonly login: Authentication;
  readonly #sentinel: Sentinel;
  readonly #socket: Socket;
  readonly #id: number;
  readonly #onLogin: () => void;
  readonly #parser = new RespParser({ bulkBytes_max: BYTES_MAX });
  readonly #channels = new Set<string>();
  readonly #patterns = new Set<string>();
  #resp3 = false;
  #isBusy = false;

  constructor(sentinel: Sentinel, socket: Socket, id: number, onLogin: () => void) {
    this.#sentinel = sentinel;
    this.#socket = socket;
    this.#id = id;
    this.#onLogin = onLogin;
    this.login = new Authentication(sentinel.door, socket);
    this.login.reset(false);
    socket.on('error', () => undefined);
    socket.on('end', () => void this.#serve());
    socket.on('data', (chunk: Buffer) => {
      sentinel.memory.noteTraffic(chunk.length);
      this.#parser.push(chunk);
      void this.#serve();
    });
  }

  get subscriptions(): number {
    return this.#channels.size + this.#patterns.size;
  }

  get bufferedBytes(): number {
    return this.#parser.heldBytes + this.#socket.readableLength + this.#socket.writableLength;
  }

  evict(): void {
    this.destroy();
  }

  destroy(): void {
    this.#socket.destroy();
  }

  publish(channel: string, message: string): void {
    const text = Buffer.from(message).latin1Slice();
    if (this.#channels.has(channel)) this.#push(['message', channel, text]);
    for (const pattern of this.#patterns)
      if (globMatches(pattern, channel)) this.#push(['pmessage', pattern, channel, text]);
  }

  /** One request in a turn of the event loop, and the socket is not read meanwhile. */
  async #serve(): Promise<void> {
    if (this.#isBusy) return;
    this.#isBusy = true;
    const socket = this.#socket;
    const { clock, logger } = this.#sentinel.door;
    socket.pause();
    try {
      for (let request = this.#next(); request !== undefined; request = this.#next()) {
        await this.#answer(request);
        await new Promise<void>((resolve) => clock.endOfTurn(resolve));
      }
    } catch (error) {
      if (error instanceof ProtocolError) this.#send((reply) => reply.error(`ERR Protocol error: ${error.message}`));
      else logger.warn({ error }, 'sentinel: a request failed');
      socket.destroySoon();
    }
    this.#isBusy = false;
    if (this.#parser.heldBytes > 2 * BYTES_MAX) this.destroy();
    else if (socket.readableEnded) socket.destroySoon();
    else socket.resume();
  }

  #next(): Request | undefined {
    this.#parser.isStranger = !this.login.isAuthenticated;
    return this.#socket.writable ? this.#parser.next() : undefined;
  }

  async #answer(request: Request): Promise<void> {
    try {
      await this.#run(request.word(0), request);
    } catch (error) {
      const text = clientErrorText(error);
      if (text === undefined) throw error;
      this.#send((reply) => reply.error(text));
    }
  }

  #run(command: string, request: Request): Promise<void> | void {
    if (!this.login.isAuthenticated && !BEFORE_LOGIN.includes(command))
      throw replyError(this.#sentinel.door.acl.refuseStranger(this.login.origin));
    if (request.count > 1 + SUBSCRIPTIONS_MAX) throw replyError(`ERR at most ${SUBSCRIPTIONS_MAX} arguments`);
    const words = request.rest(1).map((bytes) => bytes.latin1Slice());
    const upper = words.map((word) => word.toUpperCase());
    switch (command) {
      case 'SENTINEL':
        return this.#sentinel.watch
          .settled()
          .then(() => this.#send((reply) => answerSentinel(this.#sentinel, request, reply)));
      case 'AUTH':
        return this.#auth(words);
      case 'HELLO':
        return this.#hello(words);
      case 'PING':
        if (this.subscriptions > 0 && !this.#resp3) return this.#push(['pong', words[0] ?? '']);
        return this.#send((reply) => (words[0] === undefined ? reply.status('PONG') : reply.text(words[0])));
      case 'INFO':
        return this.#send((reply) => reply.verbatimBytes('txt', Buffer.from(infoOf(this.#sentinel, upper))));
      case 'ROLE':
        return this.#send((reply) => {
          reply.array(2);
          reply.text('sentinel');
          writeTexts(reply, this.#sentinel.names);
        });
      case 'CLIENT':
        if (upper[0] === 'ID') return this.#send((reply) => reply.integer(this.#id));
        if (upper[0] === 'SETNAME' || upper[0] === 'SETINFO') return this.#send((reply) => reply.ok());
        throw replyError('ERR the sentinel port has only CLIENT ID, SETNAME and SETINFO');
      case 'SUBSCRIBE':
      case 'PSUBSCRIBE':
        return this.#subscribe(command.toLowerCase(), words);
      case 'UNSUBSCRIBE':
      case 'PUNSUBSCRIBE':
        return this.#unsubscribe(command.toLowerCase(), words);
      case 'QUIT':
        this.#send((reply) => reply.ok());
        return this.#socket.destroySoon();
      default:
        throw replyError(unknownCommandText(request.string(0), words));
    }
  }

  async #auth(words: readonly string[]): Promise<void> {
    const [first, second] = words;
    if (first === undefined) throw replyError(arityText('auth'));
    if (words.length > 2) throw replyError(ErrorText.syntax);
    if (second === undefined && this.#sentinel.door.acl.takesAnyPassword(DEFAULT_REDIS_USER, this.login.origin))
      throw replyError(ErrorText.noDefaultPassword);
    await this.#logIn(second === undefined ? DEFAULT_REDIS_USER : first, second ?? first);
    this.#send((reply) => reply.ok());
  }

  async #hello([version, ...options]: readonly string[]): Promise<void> {
    if (version !== undefined && version !== '2' && version !== '3')
      throw replyError('NOPROTO unsupported protocol version');
    let credentials: string[] = [];
    while (options.length > 0) {
      const option = options.shift() ?? '';
      const count = ['SETNAME', 'AUTH'].indexOf(option.toUpperCase()) + 1;
      if (count === 0 || options.length < count) throw replyError(`ERR Syntax error in HELLO option '${option}'`);
      const values = options.splice(0, count);
      if (count === 2) credentials = values;
    }
    const [user, password = ''] = credentials;
    if (user !== undefined) await this.#logIn(user, password);
    if (!this.login.isAuthenticated)
      throw replyError(this.#sentinel.door.acl.refuseStranger(this.login.origin, ErrorText.helloWithoutLogin));
    if (version !== undefined) this.#resp3 = version === '3';
    const greeting = { server: 'redis', version: REDIS_VERSION, proto: this.#resp3 ? 3 : 2, id: this.#id };
    this.#send((reply) => {
      reply.map(6);
      for (const value of [...Object.entries(greeting).flat(), 'mode', 'sentinel', 'modules']) {
        if (typeof value === 'number') reply.integer(value);
        else reply.text(value);
      }
      reply.array(0);
    });
  }

  async #logIn(...credentials: [user: string, password: string]): Promise<void> {
    const { acl, lease, clock } = this.#sentinel.door;
    const [user = '', password = ''] = credentials.map((bytes) => Buffer.from(bytes, 'latin1').toString());
    while (lease.state === 'renewing' && !this.#socket.destroyed)
      await new Promise<void>((resolve) => clock.after(LEASE_POLL_MS, resolve));
    // Its users may be out of date. A connection that ends, unlike an error, makes every client try the next sentinel.
    if (lease.state !== 'held') {
      this.destroy();
      throw replyError(`CLUSTERDOWN ${NO_LEASE_TEXT}`);
    }
    const refusal = await acl.authenticate(user, password, this.login.origin);
    if (refusal !== null) {
      acl.log.add({ reason: 'auth', context: 'toplevel', object: 'AUTH', username: user, client: this.#clientLine() });
      throw replyError(refusal);
    }
    if (this.login.logIn(user)) this.#onLogin();
    else this.destroy();
  }

  #clientLine(): string {
    const { remoteAddress = '', remotePort, localAddress = '', localPort } = this.#socket;
    const addresses = `addr=${bracketed(remoteAddress)}:${remotePort} laddr=${bracketed(localAddress)}:${localPort}`;
    return `id=${this.#id} ${addresses} cmd=auth user=${this.login.user} resp=${this.#resp3 ? 3 : 2}`;
  }

  #subscribe(command: string, names: readonly string[]): void {
    if (names.length === 0) throw replyError(arityText(command));
    const subscribed = command.startsWith('p') ? this.#patterns : this.#channels;
    const added = names.filter((name) => !subscribed.has(name));
    if (
      this.subscriptions + added.length > SUBSCRIPTIONS_MAX ||
      added.some(({ length }) => length > CHANNEL_LENGTH_MAX)
    )
      throw replyError(`ERR at most ${SUBSCRIPTIONS_MAX} subscriptions of ${CHANNEL_LENGTH_MAX} bytes each`);
    // So that the next change is one from what is so now.
    this.#sentinel.watch.look();
    for (const name of names) {
      subscribed.add(name);
      this.#push([command, name, this.subscriptions]);
    }
  }

  #unsubscribe(command: string, given: readonly string[]): void {
    const subscribed = command.startsWith('p') ? this.#patterns : this.#channels;
    const names = given.length > 0 ? given : [...subscribed];
    if (names.length === 0) this.#push([command, null, this.subscriptions]);
    for (const name of names) {
      subscribed.delete(name);
      this.#push([command, name, this.subscriptions]);
    }
  }

  /** Texts are bytes, one char each. Not by the shared writer: a message may come about while that has half a reply. */
  #push(parts: readonly (string | number | null)[]): void {
    const encoded = parts.map((part) => {
      if (part === null) return this.#resp3 ? '_\r\n' : '$-1\r\n';
      return typeof part === 'number' ? `:${part}\r\n` : `$${part.length}\r\n${part}\r\n`;
    });
    this.#write(Buffer.from(`${this.#resp3 ? '>' : '*'}${parts.length}\r\n${encoded.join('')}`, 'latin1'));
  }

  #send(write: (reply: ReplyWriter) => void): void {
    writer.begin(this.#resp3);
    // As part of a larger reply, also a constant is written as bytes.
    writer.append(Constant.empty);
    write(writer);
    writer.takeInto(writer);
    this.#write(writer.replyBuffer);
  }

  #write(bytes: Buffer): void {
    if (this.#socket.writableLength > BYTES_MAX) this.destroy();
    else if (this.#socket.writable) this.#socket.write(bytes);
  }
}
