/**
 * The cluster at this moment. Browsers poll for it, so a closed console costs nothing and a slow one holds nothing. What this
 * node knows itself is always fresh; what others have to say is waited for only briefly.
 */
import { createHash } from 'node:crypto';
import { type ClusterStatus, type MoveStatus, postgresGroupsOf } from '../admin/cluster-status.ts';
import type { Live, NodeUsage, TabletReport } from '../admin/console-api.ts';
import type { Checkup, PostgresCheckup } from '../admin/doctor/checkup.ts';
import { findingsOf } from '../admin/doctor/findings.ts';
import { withHiddenSettings } from '../admin/hidden-settings.ts';
import type { Obstacle } from '../base/obstacles.ts';
import { count, finite, listOf, recordOf } from '../base/shape.ts';
import { isFollowing } from '../cluster/standby/transitions.ts';
import type { NodeId } from '../cluster/view.ts';
import { askAll } from './ask-all.ts';
import type { ConsoleNode } from './console-node.ts';
import type { FullBackups } from './full-backups.ts';
import { combine, countsBetween, type DoorCounts, type Reading, ratesOf, reading, rounded } from './readings.ts';
import { SharedAnswer } from './shared-answer.ts';

const READING = { name: 'console.reading', argument: recordOf({}), result: reading };
const TABLET_RATES = {
  name: 'console.tablets',
  argument: recordOf({}),
  result: listOf(recordOf({ tablet: count, requests_per_s: finite })),
};
const TIMEOUT_MS = 1_500;
const WAIT_MS = 300;
/** Vitals, moves and sizes are asked for once in so many refreshes. */
const SLOW_REFRESHES = 5;
/** The survey of a standby reaches its backup target from every node, and asks every SQL database. */
const TAKEOVER_AGE_MS = 30_000;
/** The checkup of PostgreSQL connects to every database. */
const DATABASES_AGE_MS = 60_000;

type Rates = Pick<Live, 'usage' | 'doors' | 'missing'>;

interface Picture {
  /** `Live` without its tablets and its closing brace. */
  readonly head: string;
  /** The same without the values of `pg set`. It is made when the first ordinary user asks. */
  headWithHiddenSettings(): string;
  readonly tablets: string;
  readonly tabletsVersion: string;
}

/** Keeps what a console costs below 1 % of a core: the work grows with the nodes that are asked and the tablets that are listed. */
export function refreshInterval_ms(nodes: number, tablets: number): number {
  return Math.max(1_000, 50 * nodes + tablets);
}

export class LiveView {
  hasLab = false;
  readonly #node: ConsoleNode;
  readonly #backups: Pick<FullBackups, 'hasSchedule'>;
  readonly #picture: SharedAnswer<Picture>;
  readonly #rates: SharedAnswer<Rates>;
  readonly #checkup: SharedAnswer<Checkup>;
  readonly #postgres: SharedAnswer<readonly PostgresCheckup[] | undefined>;
  readonly #takeover: SharedAnswer<readonly Obstacle[]>;
  readonly #moves: SharedAnswer<readonly MoveStatus[]>;
  readonly #tablets: SharedAnswer<TabletReport>;
  #readings = new Map<NodeId, Reading>();

  constructor(node: ConsoleNode, backups: Pick<FullBackups, 'hasSchedule'>, ownReading: () => Reading) {
    const { clock, rpc } = node.cluster;
    this.#node = node;
    this.#backups = backups;
    this.#picture = new SharedAnswer(clock, () => this.#paint());
    this.#rates = new SharedAnswer(clock, () => this.#askForRates());
    this.#checkup = new SharedAnswer(clock, () => node.checkup());
    // A survey that fails must not take the overview with it.
    this.#postgres = new SharedAnswer(clock, () => node.postgresCheckups(DATABASES_AGE_MS).catch(() => undefined));
    this.#takeover = new SharedAnswer(clock, () => node.takeoverObstacles().catch(() => []));
    this.#moves = new SharedAnswer(clock, () => node.moves());
    this.#tablets = new SharedAnswer(clock, () => this.#askForTablets());
    rpc.serve(READING, ownReading);
    rpc.serve(TABLET_RATES, () => this.#ownTabletRates());
  }

  async json(knownTablets: string, hidesSettings: boolean): Promise<string> {
    // A little less, so that who comes back on time finds news.
    const picture = await this.#picture.get(0.9 * this.#refresh_ms);
    const { tablets, tabletsVersion } = picture;
    const head = hidesSettings ? picture.headWithHiddenSettings() : picture.head;
    return knownTablets === tabletsVersion ? `${head}}` : `${head},"tablets":${tablets}}`;
  }

  tablets(): Promise<TabletReport> {
    return this.#tablets.get(0.9 * SLOW_REFRESHES * this.#refresh_ms);
  }

  get #refresh_ms(): number {
    const { nodes, tablets } = this.#node.cluster.view();
    return refreshInterval_ms(nodes.length, tablets.length);
  }

  async #paint(): Promise<Picture> {
    const { cluster } = this.#node;
    const refresh_ms = this.#refresh_ms;
    const [rates, checkup, postgres, takeover = [], moves = []] = await Promise.all([
      this.#rates.within(WAIT_MS, 0.8 * refresh_ms),
      this.#checkup.within(WAIT_MS, SLOW_REFRESHES * refresh_ms),
      this.#postgres.within(WAIT_MS, SLOW_REFRESHES * refresh_ms),
      this.#takeover.within(WAIT_MS, TAKEOVER_AGE_MS),
      this.#moves.within(WAIT_MS, SLOW_REFRESHES * refresh_ms),
    ]);
    const now_ms = cluster.clock.wall_ms();
    const { health } = cluster.backup;
    const lastSeal_ms = health.lastSeal?.time_ms ?? null;
    const status = this.#node.status();
    const findings = findingsOf({
      // All that `folkmoot doctor` goes by. What follows is fresher.
      ...(checkup ?? { vitals: [], isPending: true }),
      postgres: postgres ?? postgresGroupsOf(status).map(({ id }) => unanswered(id)),
      now_ms,
      status,
      lastSeal_ms,
      backup: health,
      // The survey may be older than a promotion.
      takeover: status.standby !== undefined && isFollowing(status.standby) ? takeover : [],
    });
    const backup = {
      lastBackup_ms: lastSeal_ms,
      lastFullBackup: health.lastSeal?.chain ?? null,
      backupSchedules: health.schedules,
      hasBackupSchedule: this.#backups.hasSchedule,
    };
    const rest = { now_ms, refresh_ms, findings, moves, ...backup, hasTls: this.#node.hasTls, hasLab: this.hasLab };
    return pictureOf(status, { ...rest, usage: [], doors: {}, missing: [], ...rates });
  }

  async #askForRates(): Promise<Rates> {
    const { answers, missing } = await askAll(this.#node.cluster, READING, {}, TIMEOUT_MS);
    const span_ms_max = SLOW_REFRESHES * this.#refresh_ms;
    const connections = new Map<string, number>();
    const usage: NodeUsage[] = [];
    let perSecond: DoorCounts[] = [];
    let timed: DoorCounts[] = [];
    for (const { node, result } of answers) {
      const { version, uptime_ms, cpu_ms, memory_bytes, memoryBudget, disk, doors } = result;
      const before = this.#readings.get(node);
      const span_ms = uptime_ms - (before?.uptime_ms ?? 0);
      // Not across a restart, nor across a time in which nobody looked.
      const isSpan = before !== undefined && span_ms > 0 && span_ms < span_ms_max;
      const counts = isSpan ? countsBetween(before, result) : [];
      if (isSpan) perSecond = combine(perSecond, counts, 1_000 / span_ms);
      timed = combine(timed, result.lastMinute ?? counts, 1);
      const cpu = isSpan ? rounded(Math.max(0, cpu_ms - before.cpu_ms) / span_ms) : null;
      usage.push({ node, version, uptime_s: Math.round(uptime_ms / 1_000), cpu, memory_bytes, memoryBudget, disk });
      for (const [index, { door }] of doors.entries()) {
        connections.set(door, (connections.get(door) ?? 0) + (result.connections[index] ?? 0));
      }
    }
    this.#readings = new Map(answers.map(({ node, result }) => [node, result]));
    const doors = perSecond.map((counts) => [
      counts.door,
      {
        ...ratesOf(
          counts,
          timed.find(({ door }) => door === counts.door),
        ),
        connections: connections.get(counts.door),
      },
    ]);
    return { usage, doors: Object.fromEntries(doors), missing };
  }

  async #askForTablets(): Promise<TabletReport> {
    const { cluster } = this.#node;
    const [{ answers, missing }, sizes] = await Promise.all([
      askAll(cluster, TABLET_RATES, {}, TIMEOUT_MS),
      cluster.sizes.ask(),
    ]);
    const rates = new Map<number, number>();
    for (const { tablet, requests_per_s } of answers.flatMap(({ result }) => result)) {
      rates.set(tablet, (rates.get(tablet) ?? 0) + requests_per_s);
    }
    const tablets = cluster.view().tablets.map(({ id }) => {
      return { tablet: id, requests_per_s: rounded(rates.get(id) ?? 0), size_bytes: sizes.tablets.get(id) ?? null };
    });
    return { tablets, missing };
  }

  #ownTabletRates(): { tablet: number; requests_per_s: number }[] {
    const { cluster } = this.#node;
    const now_ms = cluster.clock.monotonic_ms();
    return cluster
      .view()
      .tablets.map(({ id, slotFirst, slotLast }) => ({
        tablet: id,
        requests_per_s: cluster.slots.load.rate(slotFirst, slotLast, now_ms),
      }))
      .filter(({ requests_per_s }) => requests_per_s > 0);
  }
}

function unanswered(group: number): PostgresCheckup {
  return { group, servers: [], unguarded: [], isCronStopped: false, unchecked: ['PostgreSQL'] };
}

export function pictureOf(
  { tablets: list, ...status }: ClusterStatus,
  rest: Omit<Live, 'status' | 'tablets' | 'tabletsVersion'>,
): Picture {
  // Lag changes with every write, and would have all tablets sent again; the findings tell when it matters.
  const tablets = JSON.stringify(list.map((tablet) => ({ ...tablet, lag: null })));
  const tabletsVersion = createHash('sha256').update(tablets).digest('base64url').slice(0, 16);
  const headOf = (shown: Live['status']): string =>
    JSON.stringify({ ...rest, status: shown, tabletsVersion } satisfies Live).slice(0, -1);
  let hidden: string | undefined;
  const headWithHiddenSettings = (): string => (hidden ??= headOf(withHiddenSettings(status)));
  return { head: headOf(status), headWithHiddenSettings, tablets, tabletsVersion };
}
