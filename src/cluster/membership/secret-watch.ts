/**
 * How the nodes of a cluster without certificates come to know its secret, and from when on they ask for it.
 *
 *   formed with users, beyond one machine ── the node that forms it makes the secret ──> strict from the start
 *   takes a node in that knows it ───────── the newcomer hears that the cluster is strict ──> strict, too
 *   older than the secret ───────────────── the first node makes it, an operator copies it to the others ──>
 *                                           strict as soon as every member has proven that it knows it
 *   has certificates, and takes plain peers too ──> strict from the start: its cluster may never have been open
 *
 * Strict is kept with the node's identity, so that a restart does not open a door. Until then nobody is refused by the secret, so that
 * nodes that know it and nodes that do not go on together. Those that do not are judged by their address or account (node/peer-gate.ts).
 */
import type { Clock, Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import { isLoopback } from '../../base/loopback.ts';
import type { ClusterSecret } from '../transport/cluster-secret.ts';
import type { PeerAddress } from '../transport/types.ts';
import type { NodeId } from '../view.ts';
import type { ClusterReply } from './cluster-messages.ts';
import type { Identity } from './identity.ts';
import type { IdentityKeeper } from './identity-keeper.ts';

const LOOK_INTERVAL_MS = 1_000;
const STRICT_FROM_NOW = "every node knows the cluster's secret: who does not is refused from now on";

/** Where a node keeps the secret. */
export interface SecretSource {
  readonly path: string;
  /** Null when there is none; rejects when it cannot be used. */
  read(): Promise<string | null>;
  make(): Promise<string>;
}

export interface SecretWatchOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Undefined where certificates do its work. */
  readonly secret?: ClusterSecret | undefined;
  readonly secretSource?: SecretSource | undefined;
  readonly hasCertificates?: boolean | undefined;
  readonly identity: IdentityKeeper;
  /** Where this node listens, and where others find it. */
  readonly hosts: () => readonly string[];
  /** The members, this one included; none while that is not known. */
  readonly members: () => readonly PeerAddress[];
  readonly hasUsers: () => boolean;
  readonly ask: (place: PeerAddress) => Promise<ClusterReply | null>;
  /** The datagrams' seal has changed. */
  readonly sealChanged: () => void;
}

export class SecretWatch {
  readonly #options: SecretWatchOptions;
  #timer: Timer | null = null;
  #looking = false;
  /** What was taken from the file; null while there was nothing, and where the secret came another way. */
  #stored: string | null = null;
  #trouble = '';
  #hasWarned = false;

  constructor(options: SecretWatchOptions) {
    this.#options = options;
  }

  /** Before the node says a word. Rejects when its cluster asks for the secret and this node does not have it. */
  async begin(identity: Identity): Promise<void> {
    const { secret, secretSource, hasCertificates = false, clock } = this.#options;
    if (secret === undefined) return;
    await this.#takeStored(secret);
    secret.use();
    if (identity.isStrict === true || hasCertificates) {
      const path = secretSource?.path ?? 'peer-secret';
      if (!secret.isKnown) throw identity.isStrict === true ? lostSecret(path) : noSecretForPlain(path);
      secret.beStrict();
    }
    this.#timer = clock.every(LOOK_INTERVAL_MS, () => this.#look());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** This node forms a cluster. Resolves with whether its nodes have to know the secret. */
  async form(hasUsers: boolean, hosts: readonly string[]): Promise<boolean> {
    const { secret } = this.#options;
    if (secret === undefined || !hasUsers || [...this.#options.hosts(), ...hosts].every(isLoopback)) return false;
    if (!secret.isKnown) await this.#make();
    secret.use();
    secret.beStrict();
    return true;
  }

  /** A cluster takes this node in, and says whether it is strict. */
  joined(isStrict: boolean): boolean {
    const { secret } = this.#options;
    if (secret === undefined || !secret.isUsed || !isStrict) return false;
    secret.beStrict();
    this.#options.logger.info({}, STRICT_FROM_NOW);
    return true;
  }

  #look(): void {
    const { secret, logger } = this.#options;
    if (secret === undefined || secret.isStrict || this.#looking) return;
    this.#looking = true;
    this.#step(secret)
      .catch((error: unknown) => {
        const text = error instanceof Error ? error.message : String(error);
        if (text !== this.#trouble) logger.warn({ problem: text }, "the cluster's secret cannot be used");
        this.#trouble = text;
      })
      .finally(() => {
        this.#looking = false;
      });
  }

  /** Whether the file has a new secret. It is read until the cluster is strict: a wrong one may be copied first. */
  async #takeStored(secret: ClusterSecret): Promise<boolean> {
    if (secret.isKnown && this.#stored === null) return false;
    const stored = await this.#options.secretSource?.read();
    if (!stored || stored === this.#stored || secret.isStrict) return false;
    this.#stored = stored;
    secret.take(stored);
    return true;
  }

  async #step(secret: ClusterSecret): Promise<void> {
    if (await this.#takeStored(secret)) {
      this.#options.logger.info({}, "this node knows the cluster's secret now");
      this.#options.sealChanged();
    } else if (!secret.isKnown) {
      await this.#makeForOthers();
      this.#options.sealChanged();
    } else if (secret.isUsed) await this.#askMembers(secret);
    // Not in the step that took it: nobody may ask for seals before this node's datagrams have them.
    else secret.use();
  }

  /** A cluster from before there was a secret. Its first node makes one, which does nothing until the others know it. */
  async #makeForOthers(): Promise<void> {
    const { members, identity, hasUsers, hosts, secretSource } = this.#options;
    const all = members();
    if (all.length === 0 || hosts().every(isLoopback) || !hasUsers()) return;
    const first = all.reduce((a, b) => (a.node < b.node ? a : b));
    const isFirst = first.node === identity.current.node;
    if (isFirst) await this.#make();
    if (isFirst) return;
    this.#warnOnce(
      { from: first.host, to: secretSource?.path },
      `any program on the machine of a node can pass for a node of this cluster: copy the file peer-secret from the data folder of node ${first.node} (${first.host}) into that of every other node, or use certificates (folkmoot cert)`,
    );
  }

  #warnOnce(fields: Readonly<Record<string, unknown>>, text: string): void {
    if (this.#hasWarned) return;
    this.#hasWarned = true;
    this.#options.logger.warn(fields, text);
  }

  async #make(): Promise<void> {
    const { secret, secretSource, logger } = this.#options;
    if (secretSource === undefined || secret === undefined) return;
    secret.take(await secretSource.make());
    logger.info({ file: secretSource.path }, 'the secret that the nodes of this cluster know has been made');
  }

  async #askMembers(secret: ClusterSecret): Promise<void> {
    const { members, identity, ask, sealChanged, logger, secretSource } = this.#options;
    const all = members();
    const { node: self, clusterId } = identity.current;
    if (!all.some(({ node }) => node === self)) return;
    const unaware: string[] = [];
    const knows = async (member: PeerAddress): Promise<boolean> => {
      if (member.node === self) return true;
      const answer = await ask(member);
      if (answer?.clusterId !== clusterId || answer.node !== member.node) return false;
      const isProven = secret.hasProven(member.host, member.port);
      if (!isProven) unaware.push(member.host);
      return isProven;
    };
    const known = await Promise.all(all.map(knows));
    if (unaware.length > 0) {
      this.#warnOnce(
        { hosts: unaware, file: secretSource?.path },
        'any program on the machine of a node can pass for a node of this cluster until every node knows the same secret: copy the file peer-secret from the data folder of this node into that of those that do not',
      );
    }
    if (!known.every(Boolean) || !isSame(all, members())) return;
    await identity.change({ isStrict: true });
    secret.beStrict();
    sealChanged();
    logger.info({}, STRICT_FROM_NOW);
  }
}

function isSame(before: readonly PeerAddress[], now: readonly PeerAddress[]): boolean {
  const ids = (list: readonly PeerAddress[]): NodeId[] => list.map(({ node }) => node).sort((a, b) => a - b);
  return String(ids(before)) === String(ids(now));
}

function lostSecret(path: string): FolkmootError {
  return new FolkmootError(
    'OPTION_INVALID',
    'the nodes of this cluster know a secret, and this one has lost it',
    `Copy the file peer-secret from the data folder of another node to ${path}, or give the secret by FOLKMOOT_PEER_SECRET.`,
  );
}

function noSecretForPlain(path: string): FolkmootError {
  return new FolkmootError(
    'OPTION_INVALID',
    'with --peer-tls=accept or use this node takes plain connections, and it has no secret to ask them for',
    `Give all nodes the same secret first, in ${path} or by FOLKMOOT_PEER_SECRET. If all have certificates already, leave out --peer-tls.`,
  );
}
