/**
 * Finds a moment, and where the log of each tablet ended at that moment (docs/internals/backup.md).
 *
 *   1. Every leader stops appending, and names its term and last index.
 *   2. When all have answered, the guest (SQL) marks its own log. That is the moment.
 *   3. Every leader appends again. It vouches that its log has not grown, that it still leads, and that the entry has committed.
 *
 * A leader ends its hold by itself when the time is up. No clock decides whether a seal is right: step 3 does.
 */

import type { Timer } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import { count, finite, flag, listOf, optional, recordOf, type TypeOf } from '../../base/shape.ts';
import type { Tablet } from '../../tablet/tablet.ts';
import type { StandbyRecord } from '../catalog/standby-record.ts';
import { clusterVersionOf, releaseOf } from '../cluster-version.ts';
import { delay } from '../metadata/group.ts';
import { METADATA_TABLET } from '../metadata/metadata.ts';
import type { NodeId, TabletId } from '../view.ts';
import { malformed, unavailable } from './messages.ts';
import { inTime, type Requests } from './requests.ts';
import { ledTablet, transact } from './transact.ts';

export const HOLD_MS_MAX = 5_000;
/** Commands know these failures by their texts, which nodes of all releases send. */
export const HOLD_TOO_SHORT = 'the nodes did not all answer within --max-pause-ms';
export const HOLD_TAKEN = 'another seal is under way';
/** How long an answer is waited for beyond the hold. Clients do not wait with it. */
const PATIENCE_MS = 2_000;
const COMMIT_POLL_MS = 5;
/** What a hold may take when it has to fit the round trips: so many of them, and on a busy machine at least so long. */
const FITTED_HOLD = { roundTrips: 6, ms_min: 100 };

/** Data that does not live in tablets. */
export interface SealGuest {
  /** Runs before anything is held, and makes the round trips that `mark` will make. */
  prepare?(request: SealRequest): Promise<void>;
  /** Marks this instant under a unique name, and resolves with JSON that says where. Writes wait meanwhile. */
  mark(name: string): Promise<unknown>;
}

export const cut = recordOf({
  tablet: count,
  term: count,
  index: count,
  /** As its leader knew it, so nothing up to the cut has a newer format. */
  clusterVersion: optional(count),
});
export type Cut = TypeOf<typeof cut>;

export interface Moment {
  readonly time_ms: number;
  /** The longest that a leader has held. */
  readonly pause_ms: number;
  readonly cuts: readonly Cut[];
  /** The guest's; null without one. */
  readonly mark: unknown;
  /** How many promotions the data has gone through; left out for none. */
  readonly generation?: number;
}

/** What backups need to know of a cluster's part in a pair of regions. */
export interface Standing {
  readonly generation: number;
  /** Its tablets and its SQL may be at different restore points of its primary, so it has no moments of its own. */
  readonly isStandby: boolean;
  /** `StandbyRecord.steps`, which rises with each change of the role. */
  readonly steps?: number;
}

export function standingOf(record: Pick<StandbyRecord, 'phase' | 'generation'> | undefined): Standing {
  const { phase = 'primary', generation = 0 } = record ?? {};
  return { generation, isStandby: phase === 'copying' || phase === 'following' || phase === 'promoting' };
}

export function standbyRefusal(): FolkmootError {
  const cure = 'Back up its primary. Backups of this cluster begin after "folkmoot standby promote".';
  return new FolkmootError('UNAVAILABLE', 'this cluster is a standby, which makes no restore points', cure);
}

export const sealRequest = recordOf({
  hold_ms: finite,
  /** The hold is shorter where round trips do not justify `hold_ms`. */
  fitsRoundTrips: optional(flag),
  /** The command stores every group of PostgreSQL servers. A node of release 0.6 asks for this. */
  knowsGroups: optional(flag),
  /** The newest cluster version that the command can mark a backup with. */
  knowsVersion: optional(count),
});
export type SealRequest = TypeOf<typeof sealRequest>;

/** One attempt, on any node. Rejects with UNAVAILABLE when it is given up. */
export async function seal(requests: Requests, guest: SealGuest | null, request: SealRequest): Promise<Moment> {
  const hold_ms = await prepare(requests, guest, request);
  const { clock } = requests.node;
  const step = <T>(what: string, work: Promise<T>): Promise<T> => inTime(clock, hold_ms + PATIENCE_MS, what, work);
  const name = `folkmoot-${requests.node.view().self}-${Math.floor(clock.wall_ms())}-${clock.monotonic_ms().toFixed(3)}`;
  const data = Buffer.from(name);
  const holds = tabletsByLeader(requests).map(async ([node, tablets]) => {
    const { result } = await requests.ask<Cut[]>('hold', { tablets, hold_ms }, { node, data });
    return { node, cuts: result };
  });
  const answers = await step('holding the tablets', Promise.allSettled(holds));
  const held = answers.flatMap((answer) => (answer.status === 'fulfilled' ? [answer.value] : []));
  const refusal = answers.find((answer) => answer.status === 'rejected');
  // Holds that are left to run out would keep writes waiting, and refuse the next attempt.
  const giveUp = async (reason: unknown): Promise<never> => {
    const ended = held.map(({ node }) => requests.ask('release', [], { node, data }));
    await step('ending the holds', Promise.allSettled(ended));
    throw reason;
  };
  if (refusal !== undefined) return giveUp(refusal.reason);
  const mark = guest === null ? null : await step('marking the log of PostgreSQL', guest.mark(name)).catch(giveUp);
  const time_ms = Math.ceil(clock.wall_ms());
  const releases = held.map(({ node, cuts }) => requests.ask<number>('release', cuts, { node, data }));
  const pauses = await step('confirming the restore point', Promise.all(releases));
  const cuts = held.flatMap(({ cuts }) => cuts);
  refuseOlderCommand(request, versionOfCuts(cuts));
  return { time_ms, mark, cuts, pause_ms: Math.max(...pauses.map(({ result }) => result)) };
}

/** Gives the limit of the hold. Round trips are timed while nothing is held, so a step that hangs later cannot lengthen it. */
async function prepare(requests: Requests, guest: SealGuest | null, request: SealRequest): Promise<number> {
  const { clock } = requests.node;
  const began_ms = clock.monotonic_ms();
  await guest?.prepare?.(request);
  if (!request.fitsRoundTrips) return request.hold_ms;
  // Nodes answer this one from memory.
  const answers = tabletsByLeader(requests).map(([node]) => requests.ask('last-seal', null, { node }));
  await inTime(clock, PATIENCE_MS, 'reaching the leaders', Promise.all(answers));
  const fitted_ms = Math.ceil(FITTED_HOLD.roundTrips * (clock.monotonic_ms() - began_ms));
  return Math.min(request.hold_ms, Math.max(FITTED_HOLD.ms_min, fitted_ms));
}

/** 0 when no leader has named one. */
export function versionOfCuts(cuts: readonly Cut[]): number {
  return Math.max(...cuts.map(({ clusterVersion = 0 }) => clusterVersion));
}

/** It would store the data as that of its own release, whose restore would then misread it. */
function refuseOlderCommand({ knowsVersion = 0 }: SealRequest, version: number): void {
  if (version <= knowsVersion) return;
  throw new FolkmootError(
    'WRONG_VERSION',
    `this backup command is older than the cluster, which has version ${version}`,
    `Run the backup with Folkmoot ${releaseOf(version)} or newer.`,
  );
}

function tabletsByLeader(requests: Requests): [NodeId, TabletId[]][] {
  const led = new Map<NodeId, TabletId[]>();
  for (const tablet of [METADATA_TABLET, ...requests.node.view().tablets.map(({ id }) => id)]) {
    const node = requests.leaderOf(tablet);
    if (node === 0 || !requests.node.isAlive(node)) throw unavailable(`tablet ${tablet} has no leader`);
    led.set(node, [...(led.get(node) ?? []), tablet]);
  }
  return [...led];
}

function tooShort(): FolkmootError {
  const cure = 'Raise --max-pause-ms to allow longer pauses, or look for a slow node or link with "folkmoot status".';
  return new FolkmootError('UNAVAILABLE', HOLD_TOO_SHORT, cure);
}

interface Hold {
  /** The name of its seal. */
  readonly name: string;
  readonly tablets: readonly Tablet[];
  readonly timer: Timer;
  readonly since_ms: number;
}

/** A leader's part in a seal. */
export class Holds {
  readonly #node: Requests['node'];
  #held: Hold | null = null;
  #pause_ms = 0;

  constructor(requests: Requests) {
    this.#node = requests.node;
    requests.serve('hold', recordOf({ tablets: listOf(count), hold_ms: finite }), ({ tablets, hold_ms }, name) => ({
      result: this.#hold(String(name), tablets, hold_ms),
    }));
    requests.serve('release', listOf(cut), async (cuts, name) => {
      if (this.#held?.name === String(name)) this.letGo();
      await Promise.all(cuts.map((cut) => this.#confirm(cut)));
      return { result: this.#pause_ms };
    });
  }

  #hold(name: string, ids: readonly TabletId[], hold_ms: number): Cut[] {
    if (!(hold_ms > 0 && hold_ms <= HOLD_MS_MAX)) throw malformed(`a hold lasts at most ${HOLD_MS_MAX} ms`);
    if (this.#held !== null) throw unavailable(HOLD_TAKEN);
    const { clock } = this.#node;
    const tablets = ids.map((id) => ledTablet(this.#node, id));
    for (const tablet of tablets) tablet.backup.isHeld = true;
    this.#held = { name, tablets, timer: clock.after(hold_ms, () => this.letGo()), since_ms: clock.monotonic_ms() };
    const clusterVersion = clusterVersionOf(this.#node.view());
    return tablets.map(({ id, raft }) => ({ tablet: id, term: raft.term, index: raft.lastIndex, clusterVersion }));
  }

  letGo(): void {
    if (this.#held === null) return;
    const { tablets, timer, since_ms } = this.#held;
    this.#held = null;
    timer.cancel();
    this.#pause_ms = this.#node.clock.monotonic_ms() - since_ms;
    for (const tablet of tablets) {
      tablet.backup.isHeld = false;
      this.#node.host?.markDirty(tablet);
    }
  }

  async #confirm({ tablet: id, term, index }: Cut): Promise<void> {
    const { clock } = this.#node;
    const tablet = ledTablet(this.#node, id);
    if (tablet.raft.lastIndex !== index) throw tooShort();
    // A linearizable read: had a successor been elected before the moment, its writes would be missing.
    await transact(tablet, () => null);
    const end_ms = clock.monotonic_ms() + PATIENCE_MS;
    while (tablet.raft.appliedIndex < index && clock.monotonic_ms() < end_ms) await delay(clock, COMMIT_POLL_MS);
    // Within its term a leader replaces no entry.
    if (tablet.raft.term !== term || tablet.raft.appliedIndex < index)
      throw unavailable(`tablet ${id} did not commit its last entry`);
  }
}
