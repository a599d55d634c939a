/** Spare nodes, an operator who changes the number of readers, and clients that read all that a reader has. */
import { readersOf } from '../group-record.ts';
import type { NemesisOptions } from './nemesis.test-support.ts';
import type { Oracles } from './oracles.test-support.ts';
import type { SimNode } from './sim-node.test-support.ts';

const SPARE_NODES = 2;
const READ_MS = 10;
/** How much of the log a read sees, from its end. */
const SEEN_MAX = 5;

export class SimReaders {
  reads = 0;
  readonly #options: NemesisOptions & { readonly oracles: Oracles };
  #isOver = false;

  constructor(options: NemesisOptions & { readonly oracles: Oracles }) {
    this.#options = options;
  }

  begin(addNode: () => void): void {
    for (let count = 0; count < SPARE_NODES; count++) addNode();
    this.#choose();
    this.#read();
  }

  end(): void {
    this.#isOver = true;
  }

  #choose(): void {
    const { clock, metadata, nodes } = this.#options;
    if (this.#isOver) return;
    metadata.tell(nodes[0] as SimNode, { type: 'want-readers', count: clock.between(0, SPARE_NODES + 1) });
    clock.after(clock.between(500, 5_000), () => this.#choose());
  }

  #read(): void {
    const { clock, metadata, nodes, oracles, replication } = this.#options;
    for (const { node: id } of readersOf(metadata.record)) {
      const node = nodes[id - 1] as SimNode;
      if (!node.isUp || !replication.isReadable(node)) continue;
      this.reads++;
      oracles.noteSeen(node.server.log.slice(-SEEN_MAX));
    }
    clock.after(READ_MS, () => this.#read());
  }
}
