/** The row services of several nodes, without sessions, on real tablets. Time passes when somebody waits for it. */

import type { Timer } from '../../../base/clock.ts';
import { silentLogger } from '../../../base/log.ts';
import type { RigTablet } from '../../../cluster/routing/rig-tablets.test-support.ts';
import { type RigRouter, RouterRig } from '../../../cluster/routing/router-rig.test-support.ts';
import type { NodeId } from '../../../cluster/view.ts';
import { turns } from '../../../tablet/host-rig.test-support.ts';
import type { RowCommand } from '../rows/commands.ts';
import { recentDeletionsHead } from '../rows/tablet-keys.ts';
import { StillClock } from '../rows/test-tablet.test-support.ts';
import type { SchemaRig } from '../schema/schema.test-support.ts';
import { RowBackground } from './background.ts';
import { PagedRead, type PagePosition } from './paged-read.ts';
import { RowOperation } from './row-operation.ts';
import { RowServices } from './row-services.ts';
import type { SchemaSource } from './tables.ts';

const TIMEOUT_MS = 2_000;

class PassingClock extends StillClock {
  override after(delay_ms: number, callback: () => void): Timer {
    const timer = setImmediate(() => {
      this.now_ms += delay_ms;
      callback();
    });
    return { cancel: () => clearImmediate(timer) };
  }
}

class TestNode {
  readonly services: RowServices;
  readonly background: RowBackground;

  constructor(router: RigRouter, clock: PassingClock, { catalog }: SchemaRig, schema: SchemaSource) {
    this.services = new RowServices({ router, clock, deadline_ms: TIMEOUT_MS, schema, logger: silentLogger });
    this.background = new RowBackground(this.services, catalog, silentLogger);
    this.services.serve();
  }

  /** Resolves when the command has ended. */
  execute(command: RowCommand, slot: number): Promise<RowOperation> {
    return new Promise((resolve) => {
      new RowOperation(this.services, command, slot, { rowsDone: resolve }).submit();
    });
  }

  read(
    reads: ConstructorParameters<typeof PagedRead>[1],
    from: PagePosition | null,
    limit: number,
  ): Promise<PagedRead> {
    return new Promise((resolve) => {
      new PagedRead(this.services, reads, from, limit, { pageDone: resolve }).start();
    });
  }
}

export type TestCluster = RouterRig & {
  readonly clock: PassingClock;
  readonly rig: SchemaRig;
  node(id: NodeId): TestNode;
  /** Lets the background of all nodes work as often as is said. */
  settle(rounds?: number): Promise<void>;
};

export async function startCluster(
  rig: SchemaRig,
  nodes: number,
  tablets: number,
  schemaOf: (node: NodeId) => SchemaSource = () => rig.registry,
): Promise<TestCluster> {
  const clock = new PassingClock();
  const cluster = await RouterRig.start({ clock, nodes, tablets, timeout_ms: TIMEOUT_MS });
  const all = cluster.routers.map((router) => new TestNode(router, clock, rig, schemaOf(router.id)));
  const node = (id: NodeId): TestNode => all[id - 1] as TestNode;
  const settle = async (rounds = 20): Promise<void> => {
    for (let round = 0; round < rounds; round += 1) {
      for (const { id, isStopped } of cluster.routers) if (!isStopped) node(id).background.round();
      await turns(60);
    }
  };
  return Object.assign(cluster, { clock, rig, node, settle });
}

/** Its keys, but for the notes of recent deletions. */
export function keysIn(store: RigTablet): string[] {
  return [...store.entries().keys()].filter((key) => !key.startsWith(recentDeletionsHead(store.slotFirst)));
}
