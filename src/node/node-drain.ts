/**
 * An operator's drain of this node, and its undo. A drain checks the switchover of each primary that the node has, then hands over the
 * tablets, and then the primaries. The check only spares a change that would be refused: each switchover chooses and checks anew.
 */

import { describeError, FolkmootError } from '../base/errors.ts';
import { NOTHING_CHANGED, type Obstacle, type PlannedOptions } from '../base/obstacles.ts';
import { shellLine } from '../base/shell-line.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { NodeId } from '../cluster/view.ts';
import type { PostgresGroups } from '../pg/databases/postgres-groups.ts';
import type { PostgresGroup } from '../pg/group/postgres-group.ts';
import { PlannedOperations } from '../pg/planned/planned-operations.ts';
import { POSTGRES_PATIENCE_MS } from './postgres-groups.ts';

export class NodeDrain {
  readonly #cluster: Cluster;
  readonly #groups: PostgresGroups;
  readonly #tabletsTimeout_ms: number;
  /** Drains take turns: one that fails lets the node lead again, which would undo another beside it. */
  #last: Promise<unknown> = Promise.resolve();
  /** Shared by all drains since the last undo. */
  #undo = new AbortController();

  constructor(cluster: Cluster, groups: PostgresGroups, tabletsTimeout_ms: number) {
    this.#cluster = cluster;
    this.#groups = groups;
    this.#tabletsTimeout_ms = tabletsTimeout_ms;
  }

  /** Who would take over each primary of this node. Rejects as a switchover of any of them would, and changes nothing. */
  successors(undone?: AbortSignal, force = false): Promise<[PostgresGroup, NodeId][]> {
    const choose = async (group: PostgresGroup): Promise<[PostgresGroup, NodeId]> => {
      const obstaclesOf = (node: NodeId): Obstacle[] => this.#obstaclesOf(node, undone);
      return [
        group,
        await this.#planned(group).checkSwitchover(POSTGRES_PATIENCE_MS, this.#optionsFor(force), obstaclesOf),
      ];
    };
    return Promise.all(this.#groups.all.filter((group) => this.#mustHandOver(group)).map(choose));
  }

  /** Resolves with the warnings of its switchovers. */
  drain(force = false): Promise<readonly string[]> {
    const undone = this.#undo.signal;
    const drained = this.#last.then(() => this.#drain(undone, force));
    this.#last = drained.catch(() => undefined);
    return drained;
  }

  /** It also ends the drains that run or wait. */
  undo(): void {
    this.#undo.abort(new FolkmootError('CONFLICT', 'the drain was undone meanwhile', 'See folkmoot status.'));
    this.#undo = new AbortController();
    this.#cluster.leadAgain();
  }

  async #drain(undone: AbortSignal, force: boolean): Promise<readonly string[]> {
    const cluster = this.#cluster;
    const self = cluster.identity.node;
    await this.successors(undone, force);
    undone.throwIfAborted();
    const wasDrained = cluster.isDrained(self);
    await cluster.leadNothing(this.#tabletsTimeout_ms);
    const warnings = new Set<string>();
    const moves: string[] = [];
    try {
      for (const group of this.#groups.all) {
        if (!this.#mustHandOver(group)) continue;
        const primary = await this.#handOver(group, undone, force, (warning) => warnings.add(warning));
        if (primary !== self) moves.push(`The primary of group ${group.id} has moved to ${this.#nameOf(primary)}.`);
      }
      undone.throwIfAborted();
      if (this.#groups.all.some((group) => this.#mustHandOver(group) || group.record?.target === self))
        throw new FolkmootError(
          'CONFLICT',
          'this node is, or is about to be, a primary of PostgreSQL',
          'Drain it again.',
        );
      return [...warnings];
    } catch (error) {
      if (!wasDrained) cluster.leadAgain();
      const state = cluster.isDrained(self)
        ? 'The node stays drained.'
        : 'The node had begun to hand over, and leads again.';
      throw afterChanges(error, [state, ...moves, ...[...warnings].map((warning) => `Warning: ${warning}.`)]);
    }
  }

  async #handOver(
    group: PostgresGroup,
    undone: AbortSignal,
    force: boolean,
    onWarning: (warning: string) => void,
  ): Promise<NodeId> {
    const options = { ...this.#optionsFor(force), onWarning };
    const obstaclesOf = (node: NodeId): Obstacle[] => this.#obstaclesOf(node, undone);
    const primary = await this.#planned(group).switchover(0, POSTGRES_PATIENCE_MS, options, obstaclesOf);
    // Its own drain may have ended between the last look and the change of the record.
    if (primary !== this.#cluster.identity.node && this.#cluster.isDrained(primary))
      onWarning(`${this.#nameOf(primary)} has taken over although it is drained: drain it again`);
    return primary;
  }

  /** A switchover asks at each look, the last time just before it acts. So this is also where an undo ends it. */
  #obstaclesOf(successor: NodeId, undone?: AbortSignal): Obstacle[] {
    undone?.throwIfAborted();
    if (!this.#cluster.isDrained(successor)) return [];
    const name = this.#nameOf(successor);
    return [
      {
        problem: 'no other node can become the primary of PostgreSQL: all that follow this one are drained',
        cure: `Let one lead again first: folkmoot drain ${shellLine(name)} --undo.`,
        isBlocking: true,
        resistsForce: true,
      },
    ];
  }

  #mustHandOver({ record }: PostgresGroup): boolean {
    return record?.primary === this.#cluster.identity.node && record.voters.length > 1;
  }

  #planned(group: PostgresGroup): PlannedOperations {
    return new PlannedOperations(group, this.#cluster.rpc, this.#cluster.clock);
  }

  #optionsFor(force: boolean): PlannedOptions {
    return { force, forcedBy: `folkmoot drain ${shellLine(this.#nameOf(this.#cluster.identity.node))} --force` };
  }

  #nameOf(node: NodeId): string {
    return this.#cluster.metadata.nodes.get(node)?.name ?? `node ${node}`;
  }
}

/** A switchover that refuses knows only that it has changed nothing itself. */
function afterChanges(error: unknown, changes: readonly string[]): FolkmootError {
  const { code, text, cure } = describeError(error);
  const advice = [...changes, cure.replace(NOTHING_CHANGED, '').trim()].join(' ');
  return new FolkmootError(code, text, advice, { cause: error });
}
