/** What people do to a group while the faults go on: they add, remove and lose machines, load in bulk, and restart. */
import { FolkmootError } from '../../../base/errors.ts';
import { hasNode, openChange, VOTERS_MAX } from '../group-record.ts';
import { needsNode, refuseRemoval } from '../members/removal.ts';
import type { Nemesis, NemesisOptions } from './nemesis.test-support.ts';
import type { SimClients } from './sim-clients.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';

const NODES_MAX = 4;
const BULK_ENTRIES = 150;
const WATCH_MS = 10;

export interface OperatorsOptions extends NemesisOptions {
  readonly nemesis: Nemesis;
  readonly clients: SimClients;
  readonly addNode: () => void;
}

export class Operators {
  readonly #options: OperatorsOptions;
  #isOver = false;
  #struckRevision = 0;

  constructor(options: OperatorsOptions) {
    this.#options = options;
  }

  begin(): void {
    this.#work();
    this.#watch();
  }

  /** Nothing new is begun. Removals go on, and machines that are lost are still removed. */
  end(): void {
    this.#isOver = true;
  }

  #work(): void {
    const { clock, nodes, nemesis, clients, addNode } = this.#options;
    clock.after(clock.between(200, 2_000), () => {
      if (this.#isOver) return;
      const staying = nodes.filter(({ isLeaving }) => !isLeaving);
      const node = staying[clock.between(0, staying.length - 1)];
      if (node === undefined) return;
      const kind = clock.between(0, 9);
      if (kind <= 2 && staying.length < NODES_MAX) addNode();
      else if (kind <= 5) this.#remove(node);
      else if (kind === 6) this.#lose(node);
      else if (kind === 7) clients.loadInBulk(BULK_ENTRIES);
      else if (kind === 8) this.#restart(node);
      else nemesis.kill(node, clock.between(2_000, 6_000));
      this.#work();
    });
  }

  /** The cluster's part: a node that is being removed ends when the group has let go of it. */
  #watch(): void {
    const { clock, nodes, metadata, nemesis, rules } = this.#options;
    for (const node of nodes) {
      if (node.isGone && !node.isLeaving && clock.chance(0.01)) this.#remove(node);
      const isNeeded = needsNode(metadata.record, node.id) && !rules.has('leaves-as-a-voter');
      if (node.isLeaving && !isNeeded) nemesis.destroy(node);
    }
    this.#strikeChange();
    clock.after(WATCH_MS, () => this.#watch());
  }

  /** A change is open for a tenth of a second, which faults at random times would seldom hit. */
  #strikeChange(): void {
    const { clock, nodes, metadata, network, nemesis } = this.#options;
    const { primary: id, revision = 0 } = metadata.record;
    const change = openChange(metadata.record);
    if (change === null || revision === this.#struckRevision) return;
    this.#struckRevision = revision;
    const primary = nodes[id - 1] as SimNode;
    const voters = nodes.filter((node) => change.voters.includes(node.id));
    const kind = clock.between(0, 3);
    clock.after(clock.between(1, 250), () => {
      if (this.#isOver || kind === 0) return;
      const for_ms = clock.between(100, 3_000);
      if (kind === 1) return nemesis.kill(voters[clock.between(0, voters.length - 1)] as SimNode, for_ms);
      for (const voter of voters) network.cut(primary, voter, for_ms);
      if (kind === 2) network.takeOffline(primary, for_ms);
    });
  }

  #remove(node: SimNode): void {
    const { nodes, metadata, rules } = this.#options;
    if (!metadata.record.hasServed) return;
    try {
      if (!rules.has('removes-any-node')) {
        refuseRemoval(metadata.record, node.id, {
          stays: (id) => nodes[id - 1]?.isLeaving === false,
          isAlive: (id) => nodes[id - 1]?.isUp === true,
        });
      }
      node.isLeaving = true;
    } catch (error) {
      if (!(error instanceof FolkmootError)) throw error;
    }
  }

  /** A machine is lost with its disk, where the group promises to survive that: as one of three. */
  #lose(node: SimNode): void {
    const { nodes, metadata, nemesis } = this.#options;
    const { voters, k, hasServed } = metadata.record;
    const sound = nodes.filter(
      ({ id, isGone, isLeaving, server }) => hasNode(voters, id) && !isGone && !isLeaving && server.is !== 'absent',
    );
    if (hasServed && k > 0 && voters.length === VOTERS_MAX && sound.length === VOTERS_MAX) nemesis.destroy(node);
  }

  /** As for a new minor version, or a setting that needs it: a primary hands over first. */
  #restart(node: SimNode): void {
    const { clock, metadata, nemesis } = this.#options;
    const { epoch, primary } = metadata.record;
    if (primary === node.id) metadata.tell(node, { type: 'switchover', epoch, target: 0 });
    clock.after(clock.between(100, 600), () => nemesis.kill(node, clock.between(50, 500)));
  }
}
