/**
 * How a process that belongs to no cluster comes to belong to one: it is told to form one, or it asks the initial members
 * again and again until one of them takes it in.
 */

import type { Clock, Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { Prng } from '../../base/prng.ts';
import type { InitialAccess } from '../access/access-records.ts';
import { keepsPeopleOut } from '../access/first-users.ts';
import { FIRST_VERSION, FLOOR_VERSION, NEWEST_VERSION, releaseOf } from '../cluster-version.ts';
import { FIRST_NODE } from '../metadata/metadata.ts';
import type { NodeId } from '../view.ts';
import type { ClusterReply, ClusterRequest, Seed } from './cluster-messages.ts';
import type { Self } from './cluster-options.ts';
import { alreadyFormed, type FormingVotes } from './forming-votes.ts';
import type { Identity } from './identity.ts';
import type { SecretWatch } from './secret-watch.ts';

export interface Membership {
  readonly clusterId: string;
  readonly node: NodeId;
  readonly seeds: readonly Seed[];
  readonly clusterVersion?: number;
  readonly firstAccess?: InitialAccess;
  /** The cluster refuses who does not know its secret. */
  readonly isStrict?: boolean;
}

export interface JoiningOptions {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly logger: Logger;
  readonly join: readonly { host: string; port: number }[];
  readonly heldVersion?: number | undefined;
  readonly identity: () => Identity;
  readonly self: () => Self;
  /** Null when the process at that address cannot be reached or does not understand. */
  readonly ask: (seed: { host: string; port: number }, request: ClusterRequest) => Promise<ClusterReply | null>;
  readonly votes: FormingVotes;
  readonly secrets: Pick<SecretWatch, 'form' | 'joined'>;
  /** The node is a member from now on. */
  readonly becomeMember: (membership: Membership) => Promise<void>;
  readonly failed: (error: Error) => void;
}

export class Joining {
  readonly #options: JoiningOptions;
  #timer: Timer | null = null;
  #forming: Promise<void> | null = null;
  /** By seed, so that what lasts is said once. */
  readonly #refusals = new Map<string, string>();

  constructor(options: JoiningOptions) {
    this.#options = options;
  }

  /** Forms a new cluster with this node as its first; without `access` it has no authentication. Rejects when this node or one of its seeds belongs to one already, or too few of them agree. */
  form(access?: InitialAccess): Promise<void> {
    this.#forming ??= this.#form(access).finally(() => {
      this.#forming = null;
    });
    return this.#forming;
  }

  /** Whether all other initial members answer and belong to no cluster yet. */
  async seedsAreReadyToForm(): Promise<boolean> {
    const { ask } = this.#options;
    const answers = await Promise.all(this.otherSeeds().map((seed) => ask(seed, { type: 'hello' })));
    return answers.every((answer) => answer?.again === true);
  }

  /** Asks the seeds until one of them takes this node in, or this node forms a cluster itself. */
  lookForCluster(): void {
    const { clock, prng, failed } = this.#options;
    if (this.#isMember) return;
    this.#askSeeds().then(
      () => {
        if (!this.#isMember) this.#timer = clock.after(100 + prng.below(50), () => this.lookForCluster());
      },
      (error: unknown) => failed(error instanceof Error ? error : new Error(String(error))),
    );
  }

  stop(): void {
    this.#timer?.cancel();
  }

  otherSeeds(): { host: string; port: number }[] {
    const self = this.#options.self();
    return this.#options.join.filter((seed) => seed.host !== self.host || seed.port !== self.ports.peer);
  }

  get #isMember(): boolean {
    return this.#options.identity().node !== 0;
  }

  async #form(access: InitialAccess | undefined): Promise<void> {
    const {
      identity,
      ask,
      becomeMember,
      prng,
      secrets,
      join,
      heldVersion: clusterVersion = NEWEST_VERSION,
    } = this.#options;
    if (this.#isMember) throw alreadyFormed(`this node already belongs to cluster ${identity().clusterId}`);
    const answers = await Promise.all(this.otherSeeds().map((seed) => ask(seed, { type: 'hello' })));
    const formed = answers.find((answer) => answer !== null && answer.clusterId !== '');
    if (formed) throw alreadyFormed(`a member named by --join already belongs to cluster ${formed.clusterId}`);
    await this.#options.votes.win();
    const isStrict = await secrets.form(
      access !== undefined && keepsPeopleOut(access),
      join.map(({ host }) => host),
    );
    const clusterId = randomHex(prng, 32);
    const membership = { clusterId, node: FIRST_NODE, seeds: [], clusterVersion, ...(isStrict ? { isStrict } : {}) };
    await becomeMember(access === undefined ? membership : { ...membership, firstAccess: access });
  }

  #reportRefusal(seed: { host: string; port: number }, error: string): void {
    const place = `${seed.host} ${seed.port}`;
    if (this.#refusals.get(place) === error) return;
    this.#refusals.set(place, error);
    this.#options.logger.warn({ seed, error }, 'the cluster does not take this node in');
  }

  async #askSeeds(): Promise<void> {
    const { self, ask, becomeMember, secrets } = this.#options;
    const request = { type: 'join', version: NEWEST_VERSION, ...self() } as const;
    for (const seed of this.otherSeeds()) {
      const answer = await ask(seed, request);
      if (answer === null || answer.again || this.#isMember || this.#forming !== null) continue;
      if (answer.error !== '') {
        this.#reportRefusal(seed, answer.error);
        continue;
      }
      const { clusterId, node, seeds, clusterVersion = FIRST_VERSION } = answer;
      if (clusterVersion < FLOOR_VERSION) throw joinedBelowFloor(clusterVersion, node);
      const isStrict = secrets.joined(answer.isStrict);
      await becomeMember({
        clusterId,
        node,
        seeds,
        clusterVersion,
        ...(isStrict ? { isStrict } : {}),
      });
      return;
    }
  }
}

/** Only release 0.6 admits a node below the floor, and only its answer names the version. The folder's token gets the same id again. */
function joinedBelowFloor(clusterVersion: number, node: NodeId): FolkmootError {
  const [floor, own] = [releaseOf(FLOOR_VERSION), releaseOf(NEWEST_VERSION)];
  return new FolkmootError(
    'WRONG_VERSION',
    `the cluster has version ${clusterVersion}, and runs Folkmoot ${floor}; it has recorded this node as node ${node}`,
    `Start this node with ${floor} and finish that upgrade first, or stop all nodes and start them with ${own}, without a hold below ${FLOOR_VERSION}.`,
  );
}

function randomHex(prng: Prng, digits: number): string {
  let text = '';
  while (text.length < digits) text += prng.uint32().toString(16).padStart(8, '0');
  return text.slice(0, digits);
}
