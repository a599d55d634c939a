/** This node's link to the group: the record, what the others have reported, and the ways to ask them and the catalog. */

import type { Clock } from '../../base/clock.ts';
import { FolkmootError } from '../../base/errors.ts';
import type { Logger } from '../../base/log.ts';
import type { AccessControl } from '../../cluster/access/access-control.ts';
import type { Asker } from '../../cluster/backup/messages.ts';
import { type Catalog, CatalogRefusal, type ChangeOptions, UNFENCED } from '../../cluster/catalog/catalog.ts';
import { type StandbyRecord, standbyRecordOf } from '../../cluster/catalog/standby-record.ts';
import type { NodeHealth } from '../../cluster/health/node-health.ts';
import type { Standing } from '../../cluster/leadership/standing.ts';
import type { Tunnels } from '../../cluster/transport/tunnel.ts';
import type { NodeId, Router } from '../../cluster/view.ts';
import type { Relay } from '../relay/relay.ts';
import { Activity } from './activity.ts';
import type { FolderHistory } from './folder-history.ts';
import { addressed, type GroupAnswer, type GroupCall, GroupCalls, type MemberReport } from './group-calls.ts';
import { GROUP_SECTION, type GroupId, type GroupRecord, readGroup } from './group-record.ts';
import type { GroupRequest } from './group-rules.ts';

/** What the group needs of the cluster beside calls. */
export interface GroupCluster extends Pick<Router, 'view' | 'call' | 'serve'>, Tunnels {
  readonly catalog: Catalog;
  readonly access: AccessControl;
  readonly backup: Asker & { readonly isRestoring: boolean };
  readonly health: Pick<NodeHealth, 'sicknessOf' | 'isHardToReach'>;
  /** This node leads the metadata group. */
  readonly leadsMetadata: boolean;
  onLeadingMetadata(listener: () => void): void;
  /** All initial members have joined. */
  readonly isComplete: boolean;
  /** This node's catalog has all changes that were acknowledged. */
  readonly hasCurrentCatalog: boolean;
  readonly folderHistory: FolderHistory;
  standingOf(node: NodeId): Standing;
  /** Makes the other nodes remember that the folder has changed, so that they know an older copy of it. */
  noteFolderChanged(): void;
  /** Lets this node's present support for that one run out. */
  endSupport(node: NodeId): void;
}

export interface GroupOptions {
  readonly cluster: GroupCluster;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly relay: Relay;
  /** The generation of the support that a node gives, 0 for none (`Liveness`). */
  readonly supportFrom: (node: NodeId) => number;
  /** The support that this node gives. */
  readonly supportFor: (node: NodeId) => number;
  readonly isSupportEnding: (node: NodeId) => boolean;
  readonly isSupportSteady: (node: NodeId, for_ms: number) => boolean;
  /** Rises when the node is started again. */
  readonly epochOf: (node: NodeId) => number;
  /** False while promises of this node's life before may run on (`Liveness`). */
  readonly mayVote: () => boolean;
}

export interface LinkOptions extends GroupOptions {
  readonly id: GroupId;
  /** While a move makes this group: what its servers act on. */
  readonly guestRecord: () => GroupRecord | null;
}

/** The same request is not made again within this time: it may be under way. */
const REPEAT_MS = 250;
const ASK_MS = 10_000;

type Answer = (from: NodeId, call: GroupCall) => Promise<GroupAnswer>;

export class GroupLink {
  readonly id: GroupId;
  readonly cluster: GroupCluster;
  readonly clock: Clock;
  readonly log: Logger;
  readonly calls: GroupCalls;
  readonly activity: Activity;
  /** The last of each node, also of a dead one. */
  readonly reports = new Map<NodeId, MemberReport>();
  /** Whether this node has a server; undefined until it has started. */
  hasOwnServer: boolean | undefined;
  readonly #options: LinkOptions;
  readonly #answer: Answer;
  readonly #asked = new Map<string, number>();
  /** The epoch of each node at its last report. */
  readonly #reportEpochs = new Map<NodeId, number>();
  /** Primaries that were dead for a moment, and have not reported since. */
  readonly #unheard = new Set<NodeId>();

  constructor(options: LinkOptions, answer: Answer) {
    this.id = options.id;
    this.#options = options;
    this.cluster = options.cluster;
    this.clock = options.clock;
    this.log = options.logger;
    this.#answer = answer;
    this.activity = new Activity(options.clock, options.logger);
    this.calls = new GroupCalls(options.cluster, options.id);
  }

  get self(): NodeId {
    return this.cluster.view().self;
  }

  get record(): GroupRecord | null {
    return readGroup(this.cluster.catalog.section(GROUP_SECTION).records, this.id);
  }

  get standby(): StandbyRecord | undefined {
    return standbyRecordOf(this.cluster.catalog);
  }

  /** The record that this node's server acts on. */
  get followed(): GroupRecord | null {
    return this.record ?? this.#options.guestRecord();
  }

  othersOf({ voters }: GroupRecord): NodeId[] {
    return voters.map(({ node }) => node).filter((node) => node !== this.self);
  }

  isAlive(node: NodeId): boolean {
    return node === this.self || this.#options.supportFor(node) !== 0;
  }

  standingOf(node: NodeId): Standing {
    return this.cluster.standingOf(node);
  }

  isSupportEnding(node: NodeId): boolean {
    return this.#options.isSupportEnding(node);
  }

  hasServer(node: NodeId): boolean {
    if (node === this.self && this.hasOwnServer !== undefined) return this.hasOwnServer;
    return this.cluster.view().nodes.some(({ id, ports }) => id === node && (ports.postgres ?? 0) !== 0);
  }

  isPresent(node: NodeId): boolean {
    return this.isAlive(node) && this.hasServer(node);
  }

  /** Nothing should wait for a word of it. A primary that was dead may have fenced itself, and be unable to say so. */
  isHardToReach(node: NodeId): boolean {
    return this.#unheard.has(node) || this.cluster.health.isHardToReach(node);
  }

  /** To be called often, on every node: any may lead the metadata group next. */
  lookAtPrimary(): void {
    const primary = this.record?.primary ?? 0;
    if (this.reports.has(primary) && !this.isAlive(primary)) this.#unheard.add(primary);
  }

  noteReport(from: NodeId, report: MemberReport): void {
    if (JSON.stringify(report) !== JSON.stringify(this.reports.get(from))) this.activity.wake();
    this.reports.set(from, report);
    this.#reportEpochs.set(from, this.#options.epochOf(from));
    this.#unheard.delete(from);
  }

  /** Null from a restart of the node until it reports again: it is alive before its server runs. */
  reportSinceStartOf(node: NodeId): MemberReport | null {
    return this.#reportEpochs.get(node) === this.#options.epochOf(node) ? (this.reports.get(node) ?? null) : null;
  }

  gatewayNodes(): NodeId[] {
    return this.cluster
      .view()
      .nodes.filter(({ ports }) => (ports.postgres ?? 0) !== 0)
      .map(({ id }) => id);
  }

  /** Null for a node that is dead or has no server. */
  reportOf(node: NodeId): MemberReport | null {
    // A node that was started again without the door has left its last report behind.
    return this.isPresent(node) ? (this.reports.get(node) ?? null) : null;
  }

  /**
   * Asks for a change of the record. Whether it was made is seen in the record; if not, it is asked for again. Epochs and the
   * lease are the group's fence: the catalog's would make each step of a failover wait for a leader of every tablet.
   */
  tell(request: GroupRequest): void {
    this.activity.wake();
    if (this.#isRepeated(JSON.stringify(request))) return;
    this.log.debug({ request }, 'a change of the PostgreSQL group is asked for');
    this.change(request).catch((error: unknown) =>
      this.log.debug({ error, request }, 'the PostgreSQL group was not changed'),
    );
  }

  /** Asks the primary before that epoch to end. */
  demand(node: NodeId, epoch: number): void {
    if (this.#isRepeated(`demand ${node} ${epoch}`)) return;
    this.calls.ask(node, { type: 'demand', epoch }, (answer) => {
      if (answer?.yes === true) this.tell({ type: 'released', epoch, node });
    });
  }

  /** Null when there is no answer in time. */
  ask(node: NodeId, call: GroupCall, patience_ms = ASK_MS): Promise<GroupAnswer | null> {
    return new Promise((resolve) => {
      const timer = this.clock.after(patience_ms, () => resolve(null));
      const end = (answer: GroupAnswer | null): void => {
        timer.cancel();
        resolve(answer);
      };
      if (node !== this.self) this.calls.ask(node, call, end);
      else {
        this.#answer(node, call).then(end, (error: unknown) => {
          this.log.warn({ error, call }, 'a request to the PostgreSQL group failed');
          end(null);
        });
      }
    });
  }

  async change(request: GroupRequest, options: ChangeOptions = UNFENCED): Promise<void> {
    await changeSection(this.cluster.catalog, addressed(request, this.id), options);
  }

  /** The record as soon as it is so; null when it does not become so in time. */
  until(patience_ms: number, is: (record: GroupRecord) => boolean): Promise<GroupRecord | null> {
    const { clock, cluster } = this;
    return new Promise((resolve) => {
      const look = (): void => {
        const record = this.record;
        if (record !== null && is(record)) end(record);
      };
      const timer = clock.after(patience_ms, () => end(null));
      const unwatch = cluster.catalog.watch(GROUP_SECTION, look);
      const end = (record: GroupRecord | null): void => {
        timer.cancel();
        unwatch();
        resolve(record);
      };
      look();
    });
  }

  #isRepeated(key: string): boolean {
    const now_ms = this.clock.monotonic_ms();
    for (const [old, at_ms] of this.#asked) if (now_ms - at_ms >= REPEAT_MS) this.#asked.delete(old);
    if (this.#asked.has(key)) return true;
    this.#asked.set(key, now_ms);
    return false;
  }
}

export async function changeSection(catalog: Catalog, request: object, options: ChangeOptions): Promise<unknown> {
  try {
    return await catalog.change(GROUP_SECTION, request, options);
  } catch (error) {
    if (!(error instanceof CatalogRefusal)) throw error;
    throw new FolkmootError('CONFLICT', error.message, 'See folkmoot pg status.', { cause: error });
  }
}
