/** What a node does again and again for the tablets that it leads: it brings them to their members and to their leaders. */

import type { ConfState } from '../../raft/types.ts';
import { nodeOf } from '../../tablet/replica-id.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { TabletHost } from '../../tablet/tablet-host.ts';
import { mayLead, type Standing } from '../leadership/standing.ts';
import type { TabletLeaders } from '../leadership/tablet-leaders.ts';
import type { Administration } from '../membership/administration.ts';
import { METADATA_TABLET, type Metadata, type TabletRecord } from '../metadata/metadata.ts';
import { isConfirmed, preferredLeader } from '../metadata/tablet-record.ts';
import { betterLeaders, betterMetadataLeaders } from '../placement/preferred-zone.ts';
import type { NodeId } from '../view.ts';
import type { TabletMembers } from './tablet-members.ts';

/** Leadership returns for one tablet a step, and for one more for each so many that a node leads. */
const LED_FOR_A_TRANSFER = 25;

/** After a step that found nothing to do, so many are left out unless something changes. */
const RESTING_STEPS = 8;

export interface TabletDutiesOptions {
  readonly self: () => NodeId;
  readonly host: () => TabletHost | null;
  readonly metadata: () => Metadata;
  readonly members: TabletMembers;
  readonly leaders: TabletLeaders;
  readonly administration: Administration;
}

export class TabletDuties {
  readonly #options: TabletDutiesOptions;
  /** The record and members with which a tablet was last found to need nothing. */
  readonly #settled = new WeakMap<Tablet, readonly [TabletRecord, ConfState]>();
  /** Nothing was to be done with this metadata. */
  #rest: { readonly metadata: Metadata; steps: number } | null = null;

  constructor(options: TabletDutiesOptions) {
    this.#options = options;
  }

  /** One step for every tablet led here: towards its members, or leadership back to whom it belongs. */
  step(): void {
    const { leaders } = this.#options;
    const [host, self, metadata] = [this.#options.host(), this.#options.self(), this.#options.metadata()];
    if (host === null) return;
    const own = leaders.standingOf(self);
    const rest = this.#rest;
    if (rest?.metadata === metadata && rest.steps-- > 0 && mayLead(own) && !own.isSick) return;
    const led = leaders.led();
    let transfers = Math.ceil(led.length / LED_FOR_A_TRANSFER);
    let settled = 0;
    for (const tablet of led) {
      if (this.#leavesThisNode(tablet, own)) {
        host.markDirty(tablet);
        continue;
      }
      const record = metadata.tablets.get(tablet.id);
      if (tablet.id === METADATA_TABLET && this.#leadsFromWorseZone(host, tablet, metadata)) continue;
      if (record === undefined) settled += 1;
      if (record === undefined || !tablet.serving) continue;
      if (!this.#hasItsMembers(host, tablet, record)) continue;
      const preferred = nodeOf(preferredLeader(record) ?? tablet.replica);
      if (preferred === self && isConfirmed(record)) settled += 1;
      if (transfers === 0 || record.attempt !== undefined || preferred === self || tablet.transferee !== 0) continue;
      if (!leaders.handOver(tablet, 'misplaced', betterLeaders(metadata, record, self))) continue;
      transfers -= 1;
      host.markDirty(tablet);
    }
    this.#rest = led.length > 0 && settled === led.length ? { metadata, steps: RESTING_STEPS } : null;
  }

  /** Some tablet has got another leader. */
  wake(): void {
    this.#rest = null;
  }

  /** If it has not, it takes a step towards them. */
  #hasItsMembers(host: TabletHost, tablet: Tablet, record: TabletRecord): boolean {
    const settled = this.#settled.get(tablet);
    if (settled?.[0] === record && settled[1] === tablet.confState && !tablet.raft.hasPendingConfChange) return true;
    const isReached = this.#options.members.manageMembers(tablet, record);
    if (isReached && isConfirmed(record)) this.#settled.set(tablet, [record, tablet.confState]);
    else host.markDirty(tablet);
    if (isReached) this.#options.administration.confirm(tablet.id, record);
    return isReached;
  }

  /** If it does, it hands the metadata group over as soon as a better voter can lead. */
  #leadsFromWorseZone(host: TabletHost, group: Tablet, metadata: Metadata): boolean {
    const { leaders, self } = this.#options;
    const better = betterMetadataLeaders(metadata, group.confState.voters, self());
    if (better.length === 0) return false;
    // A change of the voters may be about to take the heir's vote.
    const isAtRest = group.serving && !group.raft.hasPendingConfChange && group.confState.votersOutgoing.length === 0;
    if (isAtRest && leaders.handOver(group, 'misplaced', better)) host.markDirty(group);
    return true;
  }

  #leavesThisNode(tablet: Tablet, own: Standing): boolean {
    const { leaders } = this.#options;
    // The leader of the metadata is where a node that is behind catches up.
    const isBehind = own.isBehind && tablet.id !== METADATA_TABLET;
    if (isBehind && leaders.handOver(tablet, 'behind')) return true;
    const mayStay = mayLead({ ...own, isBehind });
    if (mayStay || !leaders.hasHeir(tablet)) return own.isSick && leaders.handOver(tablet, 'sick');
    leaders.handOver(tablet, 'unfit');
    return true;
  }
}
