/** An operator's switchover and upgrade, which look for obstacles before they act. A move does so in databases/groups-operations.ts. */
import type { Clock } from '../../base/clock.ts';
import { notChecked, type Obstacle, type PlannedOptions, passObstacles } from '../../base/obstacles.ts';
import type { Rpc } from '../../cluster/transport/rpc.ts';
import type { NodeId } from '../../cluster/view.ts';
import { askServer } from '../group/ask-server.ts';
import { type ObstaclesOf, primaryChanged } from '../group/group-operations.ts';
import { hasNode, membersOf } from '../group/group-record.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { fileObstacles } from './file-obstacles.ts';
import { findObstacles } from './obstacle-list.ts';

interface Found {
  readonly general: readonly Obstacle[];
  readonly byNode: ReadonlyMap<NodeId, Obstacle>;
}

export class PlannedOperations {
  readonly #group: PostgresGroup;
  readonly #rpc: Rpc;
  readonly #clock: Clock;

  constructor(group: PostgresGroup, rpc: Rpc, clock: Clock) {
    this.#group = group;
    this.#rpc = rpc;
    this.#clock = clock;
  }

  /** `more`: the caller's own obstacles, which are asked for anew at each look. */
  async switchover(
    target: NodeId,
    timeout_ms: number,
    options: PlannedOptions = {},
    more?: ObstaclesOf,
  ): Promise<NodeId> {
    return this.#group.operations.plannedSwitchover(target, timeout_ms, options, await this.#switchoverObstacles(more));
  }

  /** Resolves with the successor that a switchover would have, or rejects as it would. */
  async checkSwitchover(timeout_ms: number, options: PlannedOptions, more?: ObstaclesOf): Promise<NodeId> {
    return this.#group.operations.checkSwitchover(timeout_ms, options, await this.#switchoverObstacles(more));
  }

  upgrade(version: number, options: PlannedOptions = {}): Promise<number> {
    return this.#group.operations.upgrade(version, async () => {
      const { general, byNode } = await this.#find('upgrade', { version });
      passObstacles([...general, ...byNode.values()], options);
    });
  }

  /** Before the node of the primary is removed, which hands over by itself. One that does not answer may be dead. */
  async checkRemoval(options: PlannedOptions): Promise<void> {
    const ask = askServer(this.#group, this.#group.record?.primary ?? 0, this.#clock);
    passObstacles(await findObstacles({ operation: 'removal' }, ask).catch(() => []), options);
  }

  async #switchoverObstacles(more: ObstaclesOf = () => []): Promise<ObstaclesOf> {
    const epoch = this.#group.record?.epoch;
    const { general, byNode } = await this.#find('switchover');
    if (this.#group.record?.epoch !== epoch) throw primaryChanged();
    return (node) => general.concat(byNode.get(node) ?? [], more(node));
  }

  /** A primary that does not answer may be the very reason for the operation, so that is only a warning. */
  async #find(operation: 'switchover' | 'upgrade', to: { readonly version?: number } = {}): Promise<Found> {
    const { record } = this.#group;
    if (record?.phase !== 'serving') return { general: [], byNode: new Map() };
    const ask = askServer(this.#group, record.primary, this.#clock);
    const source = { rpc: this.#rpc, clock: this.#clock, record, ask };
    const mayBePrimary = (node: NodeId): boolean => hasNode(record.voters, node);
    const [general, byNode] = await Promise.all([
      findObstacles({ operation }, ask).catch(() => null),
      fileObstacles(source, { servers: membersOf(record), mayBePrimary, ...to }).catch(() => null),
    ]);
    const unknown = general === null || byNode === null ? [notChecked(`what the ${operation} breaks`)] : [];
    return { general: [...(general ?? []), ...unknown], byNode: byNode ?? new Map() };
  }
}
