/** What operators ask of the group, through any node. */

import type { Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { blockersAmong, type Obstacle, type PlannedOptions, passObstacles } from '../../base/obstacles.ts';
import { standingOf } from '../../cluster/backup/seal.ts';
import { isReadOnly } from '../../cluster/catalog/standby-record.ts';
import { rankSuccessors } from '../../cluster/leadership/standing.ts';
import type { NodeId } from '../../cluster/view.ts';
import { SLOT_COPIES_SINCE } from '../server/slots.ts';
import { refusalOf } from '../server/user-settings.ts';
import type { GroupLink } from './group-link.ts';
import { awaitsStandby, type GroupPicture, type ServerPicture } from './group-picture.ts';
import { type GroupRecord, hasNode, membersOf } from './group-record.ts';
import { hidesWarnings, refusalAfterTrial } from './setting-rules.ts';
import {
  asSuccessor,
  drainedSuccessor,
  reportedSlots,
  type SlotAtStake,
  type Successor,
  slotObstacles,
  unknownSlots,
} from './successor.ts';
import { upgradeObstacle } from './upgrade.ts';

const TICK_MS = 25;
/** A setting may be tried on a server that is made for it. */
const TRY_MS = 60_000;
const SLOT_LOOK_MS = 500;

/** Resolves with null when the primary does not answer. */
type SlotReader = (record: GroupRecord) => Promise<readonly SlotAtStake[] | null>;

/** What stands in the way of that successor, beside slots. */
export type ObstaclesOf = (node: NodeId) => readonly Obstacle[];

interface SwitchoverPlan {
  readonly record: GroupRecord;
  readonly successor: ServerPicture;
  readonly slots: readonly SlotAtStake[];
  readonly obstacles: readonly Obstacle[];
}

export function primaryChanged(): FolkmootError {
  return new FolkmootError('CONFLICT', 'the primary has changed meanwhile', 'See folkmoot pg status.');
}

export function refuseIfFed(record: GroupRecord | null): void {
  if (record?.feed !== undefined) throw onlyOnPrimary();
}

export function onlyOnPrimary(): FolkmootError {
  const text = 'this cluster is a standby, and its SQL follows that of its primary';
  return new FolkmootError('CONFLICT', text, 'Run the command on the primary cluster.');
}

export class GroupOperations {
  readonly #link: GroupLink;
  readonly #view: () => GroupPicture;
  readonly #slotsOf: SlotReader;

  constructor(link: GroupLink, view: () => GroupPicture, slotsOf: SlotReader) {
    this.#link = link;
    this.#view = view;
    this.#slotsOf = slotsOf;
  }

  /** The standbys that follow the primary, the best successor first. Positions do not count, so that all nodes agree. */
  successors(): Successor[] {
    const slots = this.#reportedSlots();
    return rankSuccessors(this.#standbys().map(({ node }) => asSuccessor(this.#link, node, slots)));
  }

  /** Whether the best successor lacks a copy of a slot, and may still get it. */
  lacksCopy(among: 'slots' | 'activeSlots'): boolean {
    const [best] = this.successors();
    const slots = this.#reportedSlots().filter(({ isActive }) => isActive || among === 'slots');
    return this.#canCopySlots() && best?.isUnable === false && (best.keeps?.[among] ?? 0) < slots.length;
  }

  /** As `switchover`, for an operator: it waits for the copies of slots, and rejects with CONFLICT when they do not come. */
  async plannedSwitchover(
    target: NodeId,
    patience_ms: number,
    options: PlannedOptions = {},
    obstaclesOf: ObstaclesOf = () => [],
  ): Promise<NodeId> {
    const { clock } = this.#link;
    const record = this.#record();
    const end_ms = clock.monotonic_ms() + patience_ms / 2;
    const first = await this.#untilUnblocked(record, target, end_ms, options, obstaclesOf);
    await this.#prepare(first, patience_ms);
    // Again, since a slot may have been made during the checkpoint.
    const plan = await this.#untilUnblocked(record, target, end_ms, options, obstaclesOf, first.successor.node);
    passObstacles(plan.obstacles, options);
    const primary = await this.#switch(plan, patience_ms);
    if (primary !== plan.successor.node && plan.slots.length > 0) {
      const names = plan.slots.map(({ name }) => name).join(', ');
      options.onWarning?.(
        `node ${primary} took over in place of ${plan.successor.name}: see in folkmoot pg status whether it has the slots ${names}`,
      );
    }
    return primary;
  }

  /** Whom `plannedSwitchover` would choose, after the same waits, refusals and warnings. Nothing is changed. */
  async checkSwitchover(patience_ms: number, options: PlannedOptions, obstaclesOf: ObstaclesOf): Promise<NodeId> {
    const end_ms = this.#link.clock.monotonic_ms() + patience_ms / 2;
    const { successor, obstacles } = await this.#untilUnblocked(this.#record(), 0, end_ms, options, obstaclesOf);
    passObstacles(obstacles, options);
    return successor.node;
  }

  async #untilUnblocked(
    record: GroupRecord,
    target: NodeId,
    end_ms: number,
    options: PlannedOptions,
    obstaclesOf: ObstaclesOf,
    prepared?: NodeId,
  ): Promise<SwitchoverPlan> {
    const { clock } = this.#link;
    for (;;) {
      const slots = await this.#slotsOf(record);
      if (this.#record().epoch !== record.epoch) throw primaryChanged();
      const plan = this.#plan(target, slots ?? this.#reportedSlots(), obstaclesOf, prepared);
      const lasting = obstaclesOf(plan.successor.node);
      const hadSlots = plan.slots.length > 0 || (plan.record.slots?.names.length ?? 0) > 0;
      const unknown = slots === null && (hadSlots || this.#canCopySlots()) ? [unknownSlots(hadSlots)] : [];
      const obstacles = [...unknown, ...plan.obstacles, ...lasting];
      if (blockersAmong(obstacles, options).length === 0) return { ...plan, obstacles };
      if (clock.monotonic_ms() >= end_ms || blockersAmong(lasting, options).length > 0)
        passObstacles(obstacles, options);
      await new Promise<void>((resolve) => clock.after(SLOT_LOOK_MS, resolve));
    }
  }

  /** Resolves when another node is primary; the best one for a `target` of 0. No slot holds it up. */
  async switchover(target: NodeId, patience_ms: number): Promise<NodeId> {
    const plan = this.#plan(target, this.#reportedSlots());
    await this.#prepare(plan, patience_ms);
    return this.#switch(plan, patience_ms);
  }

  /** Resolves when the switchover is in the record. It makes no checkpoint first, which would take room on the disk. */
  async beginSwitchover(target: NodeId): Promise<void> {
    await this.#begin(this.#plan(target, this.#reportedSlots()));
  }

  #canCopySlots(): boolean {
    return this.#view().majorVersion >= SLOT_COPIES_SINCE;
  }

  #record(): GroupRecord {
    const { record } = this.#link;
    if (record === null) throw new FolkmootError('NOT_READY', 'there is no group of PostgreSQL servers', 'See status.');
    return record;
  }

  #reportedSlots(): readonly SlotAtStake[] {
    return reportedSlots(this.#link.reportOf(this.#link.record?.primary ?? 0));
  }

  #standbys(): ServerPicture[] {
    return this.#view().servers.filter(({ role, isAlive }) => role === 'standby' && isAlive);
  }

  /** Of equally good successors it takes the one that is `prepared`, or else the one that has replayed most. */
  #plan(
    target: NodeId,
    slots: readonly SlotAtStake[],
    obstaclesOf: ObstaclesOf = () => [],
    prepared = 0,
  ): SwitchoverPlan {
    const record = this.#record();
    const candidates = this.#standbys()
      .filter(({ node }) => target === 0 || node === target)
      .sort(
        (a, b) => Number(b.node === prepared) - Number(a.node === prepared) || Number(b.replayedLsn - a.replayedLsn),
      )
      .map((server) => ({
        ...server,
        ...asSuccessor(this.#link, server.node, slots),
        ...(blockersAmong(obstaclesOf(server.node), {}).length > 0 && { isUnable: true }),
      }));
    const [successor] = rankSuccessors(candidates);
    if (successor === undefined) {
      const who = target === 0 ? 'no server follows the primary' : `node ${target} does not follow the primary`;
      throw new FolkmootError('CONFLICT', `${who} at the moment`, 'See folkmoot pg status.');
    }
    const obstacles = slotObstacles(slots, successor.name, this.#link.reportOf(successor.node), this.#canCopySlots());
    if (successor.isDrained) obstacles.push(drainedSuccessor(successor.name));
    return { record, successor, slots, obstacles };
  }

  /** What is done now need not be done while everybody waits. */
  async #prepare({ record, successor }: SwitchoverPlan, patience_ms: number): Promise<void> {
    void this.#link.ask(successor.node, { type: 'prepare', epoch: record.epoch });
    await this.#link.ask(record.primary, { type: 'checkpoint' }, patience_ms / 4);
  }

  async #begin({ record, successor, obstacles }: SwitchoverPlan): Promise<void> {
    for (const { problem } of obstacles) this.#link.log.warn({}, problem);
    await this.#link.change({ type: 'switchover', epoch: record.epoch, target: successor.node });
  }

  async #switch(plan: SwitchoverPlan, patience_ms: number): Promise<NodeId> {
    await this.#begin(plan);
    const after = await this.#link.until(
      patience_ms,
      ({ epoch, phase }) => epoch > plan.record.epoch && phase === 'serving',
    );
    if (after === null)
      throw new FolkmootError('TIMED_OUT', 'the switchover is not complete', 'See folkmoot pg status.');
    return after.primary;
  }

  /** Resolves with the names that take effect only after a restart. The primary takes it before it is in the record. */
  async set(asked: string, value: string | null): Promise<readonly string[]> {
    const { primary } = this.#view();
    // PostgreSQL compares names without regard to case.
    const stored = Object.keys(this.#link.record?.settings ?? {});
    const name = stored.find((each) => each.toLowerCase() === asked.toLowerCase()) ?? asked;
    // The primary may have older software, which takes more.
    const refusal = value === null ? null : await refusalOf(name, value, null);
    if (refusal !== null) throw new FolkmootError('BAD_REQUEST', refusal, 'Leave it out.');
    const answer = primary === 0 ? null : await this.#link.ask(primary, { type: 'try', name, value }, TRY_MS);
    const failure = refusalAfterTrial(value, answer);
    if (failure !== null) throw failure;
    const { self, clock } = this.#link;
    const request = {
      type: 'set',
      name,
      value,
      ...(standingOf(this.#link.standby).isStandby && { isOnStandby: true }),
    } as const;
    if (hidesWarnings(name, value)) {
      const announcement = `${self} ${clock.monotonic_ms()}`;
      await this.#link.change({ type: 'will-hide-warnings', announcement }, { isFenced: true });
      await this.#link.change({ ...request, announcement });
    } else await this.#link.change(request);
    return answer?.afterRestart ?? [];
  }

  /** Resolves when the node has begun to replace its data. */
  async reinit(node: NodeId): Promise<void> {
    const { record } = this.#link;
    if (record === null || !hasNode(membersOf(record), node)) {
      throw new FolkmootError('NOT_FOUND', `node ${node} is not a server of the group`, 'See folkmoot pg status.');
    }
    const answer = await this.#link.ask(node, { type: 'reinit' });
    if (answer?.yes === true) return;
    throw new FolkmootError('CONFLICT', answer?.problem ?? `node ${node} does not answer`, 'See folkmoot pg status.');
  }

  /** Begins a major upgrade. Resolves with the epoch in which it is tried. `approve` may reject, once all nodes are able. */
  async upgrade(version: number, approve: () => Promise<void>): Promise<number> {
    if (isReadOnly(this.#link.cluster.catalog)) throw onlyOnPrimary();
    const ask = (node: NodeId) => this.#link.ask(node, { type: 'prepare', epoch: 0, version });
    const obstacle = await upgradeObstacle(this.#link.cluster.view().nodes, ask);
    if (obstacle !== '') {
      throw new FolkmootError('CONFLICT', obstacle, 'Every node must be up and have the programs of both versions.');
    }
    const epoch = this.#link.record?.epoch ?? 0;
    await approve();
    await this.#link.change({ type: 'upgrade', epoch, version });
    return epoch + 1;
  }

  /** Begins to make the data that this node has recovered the group's. */
  restore(epoch: number, restorePoint: string): Promise<void> {
    return this.#link.change({ type: 'restore', epoch, node: this.#link.self, restorePoint });
  }

  /** Resolves when the number is in the record; the servers are copied or let go afterwards. */
  async setReaders(count: number): Promise<void> {
    await this.#link.change({ type: 'want-readers', count });
  }

  async override(epoch: number): Promise<void> {
    await this.#link.change({ type: 'override', epoch });
  }

  /** Before a stop in order: if this node's server is primary, another one becomes it. */
  async handOver(patience_ms: number): Promise<void> {
    await this.#untilOthersFollow(patience_ms / 2);
    const record = this.#link.record;
    const isPrimary = record !== null && record.primary === this.#link.self && record.phase === 'serving';
    if (!isPrimary || record.voters.length < 2) return;
    const { clock } = this.#link;
    const others = this.#link.othersOf(record);
    const handedOver = this.switchover(0, patience_ms).catch((error: unknown) =>
      this.#link.log.warn({ error }, 'the PostgreSQL primary was not handed over'),
    );
    // The others may stop, too: what is left of them then cannot make another primary.
    let timer: Timer | undefined;
    const nobodyIsLeft = new Promise<void>((resolve) => {
      timer = clock.every(TICK_MS, () => {
        if (others.filter((node) => this.#link.isAlive(node)).length < record.k) resolve();
      });
    });
    await Promise.race([handedOver, nobodyIsLeft]);
    timer?.cancel();
  }

  /**
   * In a rolling restart the node before this one is ready a little earlier than its server, which commits are about to need, and
   * than its copies of slots. Only a slot that is being read is sure to be copied soon.
   */
  async #untilOthersFollow(patience_ms: number): Promise<void> {
    const { clock } = this.#link;
    const end_ms = clock.monotonic_ms() + patience_ms;
    const awaitsCopy = (): boolean => this.#view().primary === this.#link.self && this.lacksCopy('activeSlots');
    while (clock.monotonic_ms() < end_ms && (awaitsStandby(this.#view(), this.#link.self) || awaitsCopy())) {
      await new Promise<void>((resolve) => clock.after(TICK_MS, resolve));
    }
  }
}
