/** Asks a node's admin port; used by the command line and by `folkmoot/testing`. */

import { Agent, type IncomingMessage, request } from 'node:http';
import { Agent as SecureAgent, request as secureRequest } from 'node:https';
import { isIP } from 'node:net';
import { isWithinMachine } from '../base/client-origin.ts';
import { ERRORS, type ErrorCode, errnoOf, FolkmootError, messageOf } from '../base/errors.ts';
import { formatAddress } from '../base/network.ts';
import { plainAddress } from '../base/networks.ts';
import { MESSAGE_BYTES_MAX } from '../cluster/backup/messages.ts';
import { NEWEST_VERSION } from '../cluster/cluster-version.ts';
import type { FinishedUpgrade } from '../cluster/membership/upgrade-finish.ts';
import type { ReshapeProgress } from '../cluster/reshape/reshaper.ts';
import { founderProofOf } from '../cluster/transport/cluster-secret.ts';
import type { FirstAccess, StoreStatus } from './admin-source.ts';
import { type Endpoint, findToken, TOKEN_FILE_HEADER } from './admin-token.ts';
import type { ClusterStatus, HealthReport, MoveStatus } from './cluster-status.ts';
import { notFormed } from './not-formed.ts';
import type { DrainReport, PlanReport, Proposal } from './plan-report.ts';
import { BINARY_TYPE } from './route.ts';

export interface AdminLogin {
  readonly user: string;
  readonly password: string;
}

export interface AdminAddress {
  readonly host: string;
  readonly port: number;
  /** Certificate of the cluster's authority: the port is asked by HTTPS. */
  readonly ca?: Buffer | undefined;
  /** The caller's own certificate and its key. */
  readonly identity?: { readonly cert: Buffer; readonly key: Buffer } | undefined;
  /** Asked when the port wants to know who asks, and again after a refusal; null when nobody can say. */
  readonly login?: (() => AdminLogin | null | Promise<AdminLogin | null>) | undefined;
}

interface Reply {
  readonly status: number;
  readonly bytes: Buffer;
  /** A port of this machine has done nothing, and says where its token is. */
  readonly tokenHint: { readonly header: string; readonly from: Endpoint } | null;
}

const REPLY_BYTES_MAX = 64 * 1_024 * 1_024;
/** Shorter than the time after which a node closes an unused connection. */
const KEPT_MS = 3_000;

export class AdminClient {
  readonly #address: AdminAddress;
  readonly #timeout_ms: number;
  /**
   * Keeps the connections of binary requests, which come many times a second. Without it, too, a node that refuses a long
   * body would close the connection before its answer has been read.
   */
  readonly #binaryAgent: Agent;
  #authorization: string | undefined;
  /** The login is tried all the same, since a password may be empty. */
  #userWithoutPassword: string | undefined;

  constructor(address: AdminAddress, timeout_ms: number) {
    this.#address = address;
    this.#timeout_ms = timeout_ms;
    this.#binaryAgent = new (address.ca === undefined ? Agent : SecureAgent)({ keepAlive: true, timeout: KEPT_MS });
  }

  async status(): Promise<ClusterStatus> {
    return (await this.call('GET', '/api/status')) as ClusterStatus;
  }

  /** For commands that would take the empty status of a waiting node for that of a cluster. */
  async formedStatus(): Promise<ClusterStatus> {
    const status = await this.status();
    if (status.clusterId === '') throw notFormed();
    return status;
  }

  /** True when every door of the node serves; false when it does not or cannot be reached. */
  async ready(): Promise<boolean> {
    try {
      return (await this.#exchange('GET', '/readyz', undefined)).status === 200;
    } catch {
      return false;
    }
  }

  /** In the text format of Prometheus. */
  async metrics(): Promise<string> {
    const reply = await this.#askAsUser('GET', '/metrics', undefined);
    if (reply.status >= 300) this.#parse(reply, 'GET /metrics');
    return reply.bytes.toString('utf8');
  }

  /** What the probe of the node or of the cluster tells everybody. */
  async problemsOf(subject: 'node' | 'cluster'): Promise<readonly string[]> {
    const path = `/readyz/${subject}`;
    const reply = await this.#exchange('GET', path, undefined);
    return (this.#parse({ ...reply, status: 200 }, `GET ${path}`) as Partial<HealthReport>).reasons ?? [];
  }

  /** `peerSecret`: what a waiting node asks of a caller on another machine. */
  async init(access: Partial<FirstAccess> = {}, peerSecret?: string): Promise<{ clusterId: string; next?: string }> {
    if (peerSecret !== undefined) this.#authorization = `Secret ${founderProofOf(peerSecret)}`;
    return (await this.call('POST', '/api/init', access)) as { clusterId: string; next?: string };
  }

  async drain(undo = false, force = false): Promise<{ node: number; leads: number; warnings?: string[] }> {
    return (await this.call('POST', '/api/drain', { undo, ...(force && { force }) })) as {
      node: number;
      leads: number;
    };
  }

  async moves(): Promise<readonly MoveStatus[]> {
    return (await this.call('GET', '/api/moves')) as MoveStatus[];
  }

  /** What is due, or what the proposal would lead to. Rejects as the real request would. */
  async plan(proposal?: Proposal): Promise<PlanReport> {
    if (proposal === undefined) return (await this.#dryRun('')) as PlanReport;
    const path =
      proposal.type === 'removeNode'
        ? `/remove/${proposal.node}?giveUpPostgres=${proposal.isForced}`
        : `/replication-factor/${proposal.factor}`;
    return (await this.#dryRun(path)) as PlanReport;
  }

  async planDrain(): Promise<DrainReport> {
    return (await this.#dryRun('/drain')) as DrainReport;
  }

  async #dryRun(path: string): Promise<unknown> {
    try {
      return await this.call('GET', `/api/plan${path}`);
    } catch (error) {
      if (!(error instanceof FolkmootError) || !error.message.startsWith('there is no /api/plan')) throw error;
      const text = `the node at ${this.#address.host} runs a release without dry runs`;
      throw new FolkmootError('WRONG_VERSION', text, 'Nothing was changed. Upgrade it first.', { cause: error });
    }
  }

  async redisSettings(): Promise<Record<string, string>> {
    return (await this.call('GET', '/api/redis/settings')) as Record<string, string>;
  }

  async resetRedisSetting(name: string): Promise<void> {
    await this.call('POST', '/api/redis/settings/reset', { name });
  }

  async store(): Promise<StoreStatus> {
    return (await this.call('GET', '/api/store')) as StoreStatus;
  }

  /** Resolves when the compaction has begun. */
  async compactStore(): Promise<StoreStatus> {
    return (await this.call('POST', '/api/store/compact', {})) as StoreStatus;
  }

  async block(nodes: readonly number[], deafTo: readonly number[] = []): Promise<void> {
    await this.call('POST', '/api/faults/block', { nodes, deafTo });
  }

  async setDiskFull(full: boolean): Promise<void> {
    await this.call('POST', '/api/faults/disk', { full });
  }

  async slowDisk(delay_ms: number): Promise<void> {
    await this.call('POST', '/api/faults/slow-disk', { delay_ms });
  }

  async delayLink(node: number, roundTrip_ms: number): Promise<void> {
    await this.call('POST', '/api/faults/delay', { node, roundTrip_ms });
  }

  async dropPackets(share: number): Promise<void> {
    await this.call('POST', '/api/faults/packet-loss', { share });
  }

  async shiftClock(by_ms: number): Promise<void> {
    await this.call('POST', '/api/faults/clock', { by_ms });
  }

  /** Resolves when the removal has begun; the node leaves the list when nothing counts on it any more. */
  async removeNode(node: number, giveUpPostgres = false): Promise<void> {
    await this.call('POST', `/api/nodes/${node}/remove`, { giveUpPostgres });
  }

  async setPreferredZones(zones: readonly string[]): Promise<void> {
    await this.call('POST', '/api/preferred-zone', zones.length > 1 ? { zones } : { zone: zones[0] ?? null });
  }

  async finishUpgrade(): Promise<FinishedUpgrade> {
    const finished = (await this.call('POST', '/api/upgrade/finish', {})) as FinishedUpgrade;
    // A node of the last release knows of no upgrade beyond its own.
    if (finished.wasRaised || finished.clusterVersion >= NEWEST_VERSION) return finished;
    const text = `the upgrade cannot be finished: the node at ${this.#address.host} runs an older release`;
    throw new FolkmootError('WRONG_VERSION', text, 'Nothing was changed. Upgrade it first.');
  }

  async setReplicationFactor(factor: number): Promise<void> {
    await this.call('POST', '/api/replication-factor', { factor });
  }

  async transfer(tablet: number, node: number): Promise<void> {
    await this.call('POST', `/api/tablets/${tablet}/transfer`, { node });
  }

  /** To be repeated until it names the new tablets. */
  async reshape(tablet: number | string, change: 'split' | 'merge', slot?: number): Promise<ReshapeProgress> {
    return (await this.call('POST', `/api/tablets/${tablet}/${change}`, { slot })) as ReshapeProgress;
  }

  async changeReplicas(tablet: number, change: { add: number } | { remove: number }): Promise<void> {
    await this.call('POST', `/api/tablets/${tablet}/replicas`, change);
  }

  /** The reply's JSON. Rejects with the error that the node answered with, NODE_UNREACHABLE or TIMED_OUT. */
  async call(method: 'GET' | 'POST', path: string, body?: unknown): Promise<unknown> {
    return this.#parse(await this.#askAsUser(method, path, body), `${method} ${path}`);
  }

  /** The same for a binary route. */
  async exchangeBytes(path: string, body: Buffer): Promise<Buffer> {
    const reply = await this.#askAsUser('POST', path, body);
    if (reply.status >= 300) this.#parse(reply, `POST ${path}`);
    return reply.bytes;
  }

  async #askAsUser(method: string, path: string, body: unknown): Promise<Reply> {
    const sent = this.#authorization;
    let reply = await this.#exchange(method, path, body);
    // Not kept: the node's next start makes another one.
    const token = reply.tokenHint && (await findToken(reply.tokenHint.header, reply.tokenHint.from));
    if (token !== null) reply = await this.#exchange(method, path, body, `Bearer ${token}`);
    if (reply.status === 401 && (await this.#logIn(sent))) reply = await this.#exchange(method, path, body);
    if (reply.status === 401 && this.#userWithoutPassword !== undefined) {
      const cure = 'Set --password-file or FOLKMOOT_PASSWORD, or type it when the command asks in a terminal.';
      throw new FolkmootError('UNAUTHORIZED', `no password was given for "${this.#userWithoutPassword}"`, cure);
    }
    return reply;
  }

  /** Throws what the node has answered with, if that is an error. */
  #parse(reply: Reply, request: string): unknown {
    const { host, port } = this.#address;
    let parsed: unknown;
    try {
      parsed = JSON.parse(reply.bytes.toString('utf8'));
    } catch (error) {
      throw new FolkmootError(
        'NODE_UNREACHABLE',
        `what listens on ${formatAddress(host, port)} is not a Folkmoot admin port`,
        'Check --host and --admin-port.',
        { cause: error },
      );
    }
    if (reply.status < 300) return parsed;
    throw remoteError(parsed, `${request} answered ${reply.status}`);
  }

  /** Whether it is worth asking again: a password that was refused is not sent twice. */
  async #logIn(refused: string | undefined): Promise<boolean> {
    const login = (await this.#address.login?.()) ?? null;
    if (login === null) return false;
    this.#userWithoutPassword = login.password === '' ? login.user : undefined;
    this.#authorization = `Basic ${Buffer.from(`${login.user}:${login.password}`).toString('base64')}`;
    return this.#authorization !== refused;
  }

  #exchange(method: string, path: string, body: unknown, authorization = this.#authorization): Promise<Reply> {
    const { host, port, ca, identity } = this.#address;
    const isBinary = Buffer.isBuffer(body);
    const payload = body === undefined || isBinary ? body : JSON.stringify(body);
    // Pages of browsers cannot say so; what was typed in front of a terminal needs no name that the node knows.
    const headers: Record<string, string | number> = { Host: `localhost:${port}` };
    if (authorization !== undefined) headers['Authorization'] = authorization;
    if (payload !== undefined) {
      headers['Content-Type'] = isBinary ? BINARY_TYPE : 'application/json';
      headers['Content-Length'] = Buffer.byteLength(payload);
    }
    return new Promise((resolve, reject) => {
      const ask = ca === undefined ? request : secureRequest;
      const outgoing = ask({
        // The certificate is to be that of the host, whatever the header says.
        ...(ca === undefined ? {} : { ca, ...identity, servername: isIP(host) === 0 ? host : '' }),
        host,
        port,
        method,
        path,
        agent: isBinary && this.#binaryAgent,
        headers,
      });
      const deadline = setTimeout(() => {
        reject(
          new FolkmootError(
            'TIMED_OUT',
            `${formatAddress(host, port)} did not answer within ${this.#timeout_ms} ms`,
            'See the log of that node; ask another one, or wait longer with --timeout-ms.',
          ),
        );
        outgoing.destroy();
      }, this.#timeout_ms);
      const fail = (error: unknown): void => {
        clearTimeout(deadline);
        reject(unreachable(error, host, port));
      };
      outgoing.on('error', fail);
      outgoing.on('response', (incoming) => {
        const tokenHint = tokenHintOf(incoming);
        const chunks: Buffer[] = [];
        let length = 0;
        incoming.on('data', (chunk: Buffer) => {
          length += chunk.length;
          chunks.push(chunk);
          if (length > (isBinary ? MESSAGE_BYTES_MAX : REPLY_BYTES_MAX))
            outgoing.destroy(new Error('the reply is too long'));
        });
        incoming.on('error', fail);
        incoming.on('end', () => {
          clearTimeout(deadline);
          resolve({ status: incoming.statusCode ?? 0, bytes: Buffer.concat(chunks), tokenHint });
        });
      });
      outgoing.end(payload);
    });
  }
}

function tokenHintOf({ headers, socket }: IncomingMessage): Reply['tokenHint'] {
  const header = headers[TOKEN_FILE_HEADER];
  if (typeof header !== 'string' || !isWithinMachine(socket)) return null;
  return { header, from: { address: plainAddress(socket.remoteAddress), port: socket.remotePort ?? 0 } };
}

const WRONG_AUTHORITY = "Give the ca.crt of the node's authority with --ca.";
const CURES: Readonly<Record<string, string>> = {
  ECONNRESET: 'If the node has certificates, its port speaks TLS: give --ca. Otherwise see its log.',
  CERT_HAS_EXPIRED: 'Run "folkmoot cert" again in its folder and copy the new files to the node, which reloads them.',
  ERR_TLS_CERT_ALTNAME_INVALID: 'Name the node in --host as its certificate does.',
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: WRONG_AUTHORITY,
  SELF_SIGNED_CERT_IN_CHAIN: WRONG_AUTHORITY,
  CERT_SIGNATURE_FAILURE: WRONG_AUTHORITY,
};

function unreachable(error: unknown, host: string, port: number): FolkmootError {
  const reason = errnoOf(error) === 'ECONNREFUSED' ? 'nothing listens there' : messageOf(error);
  return new FolkmootError(
    'NODE_UNREACHABLE',
    `cannot reach the admin port ${formatAddress(host, port)}: ${reason}`,
    CURES[errnoOf(error) ?? ''] ?? 'Start the node, or name another one with --host and --admin-port.',
    { cause: error },
  );
}

function remoteError(parsed: unknown, fallback: string): FolkmootError {
  const error = (parsed as { error?: { code?: unknown; cause?: unknown; cure?: unknown } } | null)?.error;
  const code = typeof error?.code === 'string' && error.code in ERRORS ? (error.code as ErrorCode) : 'INTERNAL';
  return new FolkmootError(
    code,
    typeof error?.cause === 'string' ? error.cause : fallback,
    typeof error?.cure === 'string' ? error.cure : 'See the log of that node.',
  );
}
