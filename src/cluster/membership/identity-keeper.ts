/** This node's identity while it runs: what is known, and that every change of it reaches the disk, one after the other. */

import type { Disk } from '../../base/disk.ts';
import type { Logger } from '../../base/log.ts';
import { FIRST_VERSION } from '../cluster-version.ts';
import { machineOf } from '../machines.ts';
import type { NodeId } from '../view.ts';
import type { Seed } from './cluster-messages.ts';
import { beginLife, type Identity, NOBODY_YET, saveIdentity } from './identity.ts';

export class IdentityKeeper {
  readonly #disk: Disk;
  readonly #folder: string;
  readonly #log: Logger;
  #identity: Identity = NOBODY_YET;
  /** The cluster version that is durable. */
  #storedVersion = FIRST_VERSION;
  #saving: Promise<void> = Promise.resolve();
  #hasFailed = false;
  #machines = { seeds: NOBODY_YET.seeds, byNode: new Map<NodeId, NodeId>() };

  constructor(options: { disk: Disk; folder: string; logger: Logger }) {
    this.#disk = options.disk;
    this.#folder = options.folder;
    this.#log = options.logger;
  }

  get current(): Identity {
    return this.#identity;
  }

  async beginLife(token: string): Promise<void> {
    this.#identity = await beginLife(this.#disk, this.#folder, token);
    this.#storedVersion = this.#identity.clusterVersion ?? FIRST_VERSION;
  }

  /** Resolves when the change is durable. */
  change(change: Partial<Identity>): Promise<void> {
    this.#identity = { ...this.#identity, ...change };
    // One that failed, as on a full disk, must not fail all that follow.
    this.#saving = this.settled().then(() => this.#save(this.#identity));
    return this.#saving;
  }

  async #save(identity: Identity): Promise<void> {
    try {
      await saveIdentity(this.#disk, this.#folder, identity);
    } catch (error) {
      this.#hasFailed = true;
      throw error;
    }
    this.#storedVersion = identity.clusterVersion ?? FIRST_VERSION;
  }

  /** To be called now and then: the stored version decides which releases open the folder, and no other change may come. */
  saveVersionAgain(): void {
    if (!this.#hasFailed || (this.#identity.clusterVersion ?? FIRST_VERSION) <= this.#storedVersion) return;
    this.#hasFailed = false;
    this.change({}).catch(() => undefined);
  }

  /** The first records are written: nothing is to be remembered for them any more. */
  forgetFirstAccess(): void {
    if (this.#identity.firstAccess === undefined) return;
    const { firstAccess: _written, ...rest } = this.#identity;
    this.#identity = rest;
    this.change({}).catch((error: unknown) => {
      this.#log.warn({ error: String(error) }, 'the identity of the node could not be saved');
    });
  }

  /** All replicas of a clone have had a leader. */
  finishCloning(): void {
    this.change({ cloning: undefined }).catch((error: unknown) => {
      this.#log.warn({ error: String(error) }, 'the identity of the node could not be saved');
    });
  }

  /** A damaged node has only this file to tell it where the others are, whose votes count, and the cluster version. */
  rememberMembers(seeds: readonly Seed[], voters: readonly NodeId[], clusterVersion: number): void {
    const known = [this.#identity.seeds, this.#identity.voters, this.#identity.clusterVersion];
    if (seeds.length === 0 || voters.length === 0) return;
    if (JSON.stringify([seeds, voters, clusterVersion]) === JSON.stringify(known)) return;
    this.change({ seeds, voters, clusterVersion }).catch((error: unknown) => {
      this.#log.warn({ error: String(error) }, 'the list of members could not be saved');
    });
  }

  /** The other members, as last heard. */
  get others(): Seed[] {
    return this.#identity.seeds.filter((seed) => seed.node !== this.#identity.node);
  }

  /** As last heard, so also before the metadata is read. A node that is not known yet counts as a machine of its own. */
  readonly machineOf = (node: NodeId): NodeId => {
    const { seeds } = this.#identity;
    if (seeds !== this.#machines.seeds)
      this.#machines = {
        seeds,
        byNode: new Map(seeds.map(({ node: id, sibling }) => [id, machineOf({ id, sibling })])),
      };
    return this.#machines.byNode.get(node) ?? node;
  };

  /** Those of `nodes` that stand for other machines than this node's: their first processes. */
  otherMachines(nodes: readonly NodeId[]): NodeId[] {
    const own = this.machineOf(this.#identity.node);
    return nodes.filter((node) => node !== own && this.machineOf(node) === node);
  }

  /** Resolves when every change is durable, or could not be made so. */
  async settled(): Promise<void> {
    await this.#saving.catch(() => undefined);
  }
}
