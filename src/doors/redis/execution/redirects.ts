/**
 * Decides whether a client of the cluster port is told MOVED when another node leads, or has its command forwarded.
 *
 * ioredis (scaleReads) sends no READONLY to a node that is the master of any slot. It reads from it as a
 * replica all the same, and comes back after each MOVED. So an announced replica forwards such reads. It must not answer them from its
 * own copy: a client with an old map of slots looks the same, and has not agreed to stale reads.
 */
import { isDatabaseSlot } from '../keys/databases.ts';
import type { StepKeeper } from '../order/lane.ts';
import type { CommandTable } from '../table/command-table.ts';
import { carriedCommands } from './carried-commands.ts';
import type { Evaluation, Evaluator } from './evaluator.ts';

/** A client has followed a MOVED by then. */
const FOLLOWED_MS = 1_000;

type RedirectContext = Pick<Evaluator, 'clock' | 'configuration' | 'topology'> & { readonly table: CommandTable };

export class Redirects {
  readonly #context: RedirectContext;
  /** By connection: the slots whose writes it was told to send elsewhere, and when, oldest first. A forwarded read would overtake those. */
  readonly #moved = new WeakMap<object, Map<number, number>>();

  constructor(context: RedirectContext) {
    this.#context = context;
  }

  /** True for MOVED. To be called in the order of the connection's commands. */
  decide({ request, keySlot, owner, lane }: Evaluation & { readonly lane: StepKeeper | undefined }): boolean {
    // Clients meet the slot of a database after SWAPDB, and know hash slots only.
    if (isDatabaseSlot(keySlot)) return false;
    const { clock, configuration, table } = this.#context;
    if (!configuration.announceReplicas || owner.requester === undefined) return true;
    const now_ms = clock.monotonic_ms();
    const moved = this.#moved.get(owner.requester) ?? new Map<number, number>();
    this.#moved.set(owner.requester, moved);
    for (const [slot, moved_ms] of moved) {
      if (now_ms - moved_ms < FOLLOWED_MS) break;
      moved.delete(slot);
    }
    // Blocking reads and the steps before EXEC have no lane.
    if (lane !== undefined && carriedCommands(table, request).every(({ isReadOnly }) => isReadOnly))
      return moved.has(keySlot) || !this.isAnnouncedReplica(keySlot);
    moved.delete(keySlot);
    moved.set(keySlot, now_ms);
    return true;
  }

  isAnnouncedReplica(slot: number): boolean {
    const { configuration, topology } = this.#context;
    return configuration.announceReplicas && topology.tabletOf(slot)?.replicas.includes(topology.view().self) === true;
  }
}
