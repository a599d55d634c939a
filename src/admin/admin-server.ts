/**
 * The admin port: health, metrics, status and administration over HTTP. It knows the node only as an `AdminSource`.
 *
 * Who may ask for what is decided in one place (admin-access.ts), before a path is looked at.
 *
 * Life: `start` binds the port (before the cluster is formed, so that `init` can be asked for), `stop` closes it.
 */

import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo, ServerOpts, Socket, Server as SocketServer } from 'node:net';
import type { Audit } from '../base/audit.ts';
import { isWithinMachine } from '../base/client-origin.ts';
import { describeError, FolkmootError, listenError } from '../base/errors.ts';
import type { Logger } from '../base/log.ts';
import { plainAddress } from '../base/networks.ts';
import { type AdminPolicy, admit, NotEntitled, sessionOf } from './admin-access.ts';
import { AdminConnections } from './admin-connections.ts';
import type { AdminSource } from './admin-source.ts';
import { TOKEN_FILE_HEADER } from './admin-token.ts';
import { auditedArguments, isAudited } from './audited-request.ts';
import { isBrowser, isOwnName } from './browsers.ts';
import { notFormed } from './not-formed.ts';
import { needsCluster } from './route.ts';
import { findRoute, type Route, type RouteRequest } from './routes.ts';

export interface AdminServerOptions extends AdminPolicy {
  readonly host: string;
  /** 0 asks the system for a free one, see `port`. */
  readonly port: number;
  readonly faultInjection: boolean;
  /** Makes the listening side; plain TCP when left out. */
  readonly createServer?: (options: ServerOpts, onSocket: (socket: Socket) => void) => SocketServer;
  readonly source: AdminSource;
  readonly logger: Logger;
  readonly audit?: Audit | null;
}

const BODY_BYTES_MAX = 64 * 1_024;

export class AdminServer {
  readonly #options: AdminServerOptions;
  readonly #server: Server;
  readonly #connections = new AdminConnections();
  /** Listens, and hands its connections to `#server`. */
  readonly #listener: Server | SocketServer;

  constructor(options: AdminServerOptions) {
    this.#options = options;
    this.#server = createServer({ maxHeaderSize: 16 * 1_024 }, (request, response) => {
      this.#answer(request, response).catch((error: unknown) => {
        options.logger.debug({ error }, 'an admin request broke off');
        response.destroy();
      });
    });
    const { createServer: createListener } = options;
    this.#listener =
      createListener === undefined
        ? this.#server
        : createListener({}, (socket) => this.#server.emit('connection', socket));
    this.#server.on('connection', (socket) => this.#connections.add(socket));
    this.#server.on('clientError', (_error, socket) => {
      if (socket.writable) socket.end('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n');
    });
  }

  /** Rejects with PORT_TAKEN, PORT_REFUSED or ADDRESS_UNAVAILABLE. */
  async start(): Promise<void> {
    const { host, port, token, logger } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#listener.once('error', (error) => reject(listenError(error, host, port, 'admin-port')));
      this.#listener.listen({ host, port }, () => {
        this.#listener.removeAllListeners('error');
        this.#listener.on('error', (error) => this.#options.logger.error({ error }, 'admin port failed'));
        resolve();
      });
    });
    // A node starts on a full disk, too.
    await token?.issue(this.#listener.address() as AddressInfo).catch((error: unknown) => {
      logger.warn({ error: String(error) }, 'the admin port has no token until the next start: log in as a user');
    });
  }

  /** The port in use; valid after `start`. */
  get port(): number {
    return (this.#listener.address() as AddressInfo).port;
  }

  /** Ends open connections as well: a scrape that hangs must not keep the process. */
  async stop(): Promise<void> {
    const { token, logger } = this.#options;
    await token?.withdraw().catch((error: unknown) => logger.debug({ error }, 'a token that opens nothing is left'));
    await new Promise<void>((resolve) => {
      this.#listener.close(() => resolve());
      this.#connections.closeAll();
    });
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const [path = '/', search] = (request.url ?? '/').split('?', 2);
    const from = plainAddress(request.socket.remoteAddress);
    let user: string | undefined;
    let body: RouteRequest['body'] = {};
    try {
      const caller = await admit(request, path, this.#options);
      user = caller.user;
      const { route, parameters } = this.#route(request, path);
      const { binary_bytes_max: limit } = route;
      if (request.method === 'POST' && limit === undefined) body = await readBody(request);
      const reply = await this.#connections.keepDuring(request.socket, async () =>
        route.answer(this.#options.source, {
          caller,
          search: new URLSearchParams(search),
          takesGzip: /\bgzip\b/.test(String(request.headers['accept-encoding'])),
          parameters,
          body,
          ...(limit && { bytes: await readBytes(request, limit) }),
        }),
      );
      for (const [name, value] of Object.entries(reply.headers ?? {})) response.setHeader(name, value);
      send(request, response, reply.status, reply.type, reply.body);
    } catch (error) {
      const { code, text, cure } = describeError(error);
      const known = error instanceof FolkmootError;
      if (!known) this.#options.logger.error({ error, url: request.url }, 'an admin request failed');
      const status = known ? error.kind.http : 500;
      const retriable = known && error.kind.retriable;
      if (status === 401) response.setHeader('WWW-Authenticate', challengeFor(request, path));
      if (user === undefined) this.#nameTokenFile(request, response);
      if (error instanceof NotEntitled) {
        user = error.user;
        // Only for the audit log.
        if (Number(request.headers['content-length']) <= BODY_BYTES_MAX)
          body = await readBody(request).catch(() => ({}));
      }
      if (status === 413) response.setHeader('Connection', 'close');
      send(
        request,
        response,
        status,
        'application/json',
        `${JSON.stringify({ error: { code, cause: text, cure, retriable } })}\n`,
      );
    }
    if (user === undefined || !isAudited(request.method, path, response.statusCode)) return;
    this.#options.audit?.record({
      event: 'request',
      door: 'admin',
      user,
      from,
      path,
      arguments: auditedArguments(body),
      status: response.statusCode,
    });
  }

  #nameTokenFile({ socket, headers }: IncomingMessage, response: ServerResponse): void {
    const { token, names } = this.#options;
    if (token === undefined || !isWithinMachine(socket) || !isOwnName(headers, names)) return;
    response.setHeader(TOKEN_FILE_HEADER, encodeURIComponent(token.path));
  }

  #route(request: IncomingMessage, path: string): { route: Route; parameters: Readonly<Record<string, string>> } {
    const method = request.method === 'HEAD' ? 'GET' : (request.method ?? 'GET');
    const found = findRoute(method, path);
    if (found.route.faultInjection && !this.#options.faultInjection) {
      throw new FolkmootError(
        'FORBIDDEN',
        'fault injection is off on this node',
        'It exists for tests: start the node with --faults.',
      );
    }
    if (needsCluster(found.route) && this.#options.users.posture() === 'unformed') throw notFormed();
    return found;
  }
}

/** To `Basic` a browser answers with a dialog of its own, over that of the console. */
function challengeFor(request: IncomingMessage, path: string): string {
  const isConsole = sessionOf(request) !== undefined || (path === '/api/login' && isBrowser(request.headers));
  return isConsole ? 'Session realm="folkmoot"' : 'Basic realm="folkmoot", charset="UTF-8"';
}

async function readBytes(request: IncomingMessage, bytes_max: number): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    length += chunk.length;
    if (length > bytes_max) {
      throw new FolkmootError('TOO_LARGE', `the body is longer than ${bytes_max} bytes`, 'Send less.');
    }
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

async function readBody(request: IncomingMessage): Promise<Readonly<Record<string, unknown>>> {
  const bytes = await readBytes(request, BODY_BYTES_MAX);
  if (bytes.length === 0) return {};
  let parsed: unknown;
  try {
    parsed = JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw new FolkmootError('BAD_REQUEST', 'the body is not JSON', 'Send a JSON object.', { cause: error });
  }
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) {
    throw new FolkmootError('BAD_REQUEST', 'the body is not a JSON object', 'Send a JSON object.');
  }
  return parsed as Record<string, unknown>;
}

function send(
  request: IncomingMessage,
  response: ServerResponse,
  status: number,
  type: string,
  body: string | Buffer,
): void {
  response.writeHead(status, {
    'Content-Type': type,
    'Content-Length': Buffer.byteLength(body),
    'Cache-Control': 'no-store',
    'X-Content-Type-Options': 'nosniff',
  });
  response.end(request.method === 'HEAD' ? undefined : body);
}
