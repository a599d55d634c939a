/** Answers the calls of feed-calls.ts. The groups act on the standby's record by themselves, so most calls only wait for them. */
import { setTimeout as pause } from 'node:timers/promises';
import { FolkmootError } from '../../base/errors.ts';
import { unavailable } from '../../cluster/backup/messages.ts';
import type { BackupNode } from '../../cluster/backup/requests.ts';
import { type HandlersOf, POLL_MS } from '../backup/calls.ts';
import { placeGroup } from '../databases/group-placement.ts';
import type { PostgresGroups } from '../databases/postgres-groups.ts';
import { askServer } from '../group/ask-server.ts';
import { FIRST_GROUP, type GroupId, membersOf } from '../group/group-record.ts';
import type { PostgresGroup } from '../group/postgres-group.ts';
import { DISABLE_SUBSCRIPTIONS } from '../server/outside-work.ts';
import type { PostgresServer } from '../server/postgres-server.ts';
import type { FeedCalls, FeedPlan } from './feed-calls.ts';
import { hasReplayed, isLost, isReadable } from './feed-rules.ts';
import type { FeedStore } from './feed-store.ts';
import { releasedBy, sqlOf } from './sql-point.ts';

const LOOK_MS = 10;
const SUBSCRIPTIONS = 'SELECT subname FROM pg_subscription WHERE subenabled';
const NOT_HEARD = 'this node has not heard of it yet';
/** Ends the transactions that can still write, two seconds after the reload that made new ones read-only. */
const END_WRITERS = `SELECT CASE WHEN now() > pg_conf_load_time() + '2s' THEN pg_terminate_backend(pid) END FROM pg_stat_activity
  WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND (backend_xid IS NOT NULL OR xact_start < pg_conf_load_time())`;

export class FeedService {
  readonly #node: BackupNode;
  readonly #groups: PostgresGroups;
  readonly #serverOf: (group: GroupId) => PostgresServer | null;

  readonly handlers: HandlersOf<FeedCalls> = {
    'sql-feed-plan': async ({ step, count }) => ({ result: await this.#plan(step, count) }),
    'sql-feed-begin': async ({ group, base, copy, bytes, version }) => {
      await waitFor(() => (this.#groups.find(group)?.feedStore ? '' : NOT_HEARD));
      const store = this.#storeOf(group);
      if (!(await this.#serverOf(group)?.placeFor(version))) {
        const text = `the backup needs PostgreSQL ${version}, which a node of the standby does not have`;
        throw new FolkmootError('WRONG_VERSION', text, 'Install it, and add it to --postgres-bin if that is set.');
      }
      await store.begin(base, copy, bytes);
      return { result: String(store.endOf(base)) };
    },
    'sql-feed-put': async ({ group, base, content, turn }, data) => {
      await this.#storeOf(group).put(base, content, data, turn);
      return { result: String(this.#storeOf(group).endOf(base)) };
    },
    'sql-feed-end': async ({ group, base }) => ({ result: String(this.#storeOf(group).endOf(base)) }),
    'sql-feed-read': async ({ group, base, from }) => {
      const point = this.#groups.find(group)?.fedPoint;
      if (point?.base !== base) throw unavailable('the other server has another base backup');
      const data = await this.#storeOf(group).readForPeer(point, BigInt(from));
      return data === null ? { result: false } : { result: true, data };
    },
    'sql-subscriptions': async () => ({ result: await this.#askPrimaries(SUBSCRIPTIONS) }),
    'sql-disable-subscriptions': async () => {
      const { standby } = this.#groups;
      if (standby?.phase !== 'demoted' || !standby.isSelfDemoted) throw unavailable(NOT_HEARD);
      return { result: await this.#askPrimaries(`SET TRANSACTION READ WRITE; ${DISABLE_SUBSCRIPTIONS}`) };
    },
    'sql-lost': async () => ({ result: this.#groups.all.some(hasLostData) }),
    'sql-applied': ({ step }) => waitFor(() => this.#whyNotApplied(step)),
    'sql-promoted': () => this.#afterPhase((group) => this.#whyNotPromoted(group)),
    'sql-quiesced': () => this.#afterPhase((group) => this.#whyNotQuiet(group)),
  };

  constructor(node: BackupNode, groups: PostgresGroups, serverOf: (group: GroupId) => PostgresServer | null) {
    this.#node = node;
    this.#groups = groups;
    this.#serverOf = serverOf;
  }

  /** Resolves with the first column of all rows. */
  async #askPrimaries(sql: string): Promise<string[]> {
    const formed = this.#groups.all.filter(({ record }) => record !== null);
    if (formed.some((group) => group.view().primary === 0))
      throw unavailable('SQL has no primary that could be asked for its subscriptions');
    const rows = await Promise.all(
      formed.map((group) => askServer(group, group.view().primary, this.#node.clock)(sql)),
    );
    return rows.flat().map(([value]) => value ?? '');
  }

  async #plan(step: number, count: number): Promise<FeedPlan> {
    const groups = this.#groups;
    const able = this.#node.view().nodes.filter(({ ports, leaving }) => (ports.postgres ?? 0) !== 0 && !leaving);
    if (able.length === 0 && count > 0) {
      const cure = 'Install PostgreSQL on its nodes, and start them again.';
      throw new FolkmootError('BAD_REQUEST', 'the backup has SQL, but the standby has no PostgreSQL', cure);
    }
    await waitFor(() => ((groups.standby?.steps ?? 0) < step ? NOT_HEARD : ''));
    if ((groups.standby?.steps ?? 0) < step) throw unavailable(NOT_HEARD);
    if (groups.standby?.step?.number !== step)
      throw new FolkmootError('CONFLICT', `step ${step} of the standby is over`, 'Try again.');
    const before = sqlOf(groups.standby.point);
    if (count === 0 && groups.first.record?.feed !== undefined && before[FIRST_GROUP] === undefined)
      throw new FolkmootError(
        'BAD_REQUEST',
        'the backup has no SQL to replace that of the standby',
        'Make a new standby for it.',
      );
    if (groups.first.record === null && count > 0)
      throw unavailable('the group of PostgreSQL servers is not formed yet');
    if (groups.all.length < count) {
      const sites = placeGroup(
        able,
        groups.all.flatMap(({ record }) => record ?? []),
        [],
      );
      await groups.change({
        type: 'add-group',
        voters: sites.map(({ id, name }) => ({ node: id, name })),
        firstHas: [],
      });
      throw unavailable('a group of PostgreSQL servers is being added');
    }
    const planned = groups.all.flatMap(({ id, record }) => {
      if (record === null) return [];
      const living = membersOf(record).flatMap(({ node }) => (this.#node.isAlive(node) ? [node] : []));
      return [{ id, record, living, isLost: hasLostData(groups.get(id)) }];
    });
    return { before, groups: planned };
  }

  #storeOf(group: GroupId): FeedStore {
    const store = this.#groups.find(group)?.feedStore;
    if (!store) throw unavailable('the PostgreSQL server of a node is not ready');
    return store;
  }

  async #whyNotApplied(step: number): Promise<string> {
    const { standby } = this.#groups;
    if (standby === undefined || standby.steps < step) return NOT_HEARD;
    if (standby.step?.number !== step) return '';
    if (!standby.step.isStaged) return NOT_HEARD;
    if (this.#groups.feedChanges().length > 0) return 'the groups are changing';
    return this.#firstOf((group) => {
      const point = releasedBy(standby)[group.id];
      const { primary = 0, voters = [] } = group.record ?? {};
      // The next step copies it from the target.
      if (standby.phase === 'following' && hasLostData(group)) return '';
      const lead = group.reportOf(primary);
      // A server may take no connections before it has later log. Nobody reads then, and the steps have to go on.
      const awaited = isReadable(lead) ? [lead] : voters.map(({ node }) => group.reportOf(node));
      if (point === undefined || awaited.some((report) => hasReplayed(report, point))) return '';
      return `the log is not replayed yet (${lead?.note ?? 'no server is heard of'})`;
    });
  }

  #whyNotPromoted(group: PostgresGroup): string {
    const { standby } = this.#groups;
    const { record } = group;
    if (standby?.phase !== 'promoting') return '';
    if (record?.feed !== undefined || this.#groups.feedChanges().length > 0)
      return 'too few servers have replayed the restore point; if the others are lost for good, see folkmoot pg override';
    const report = group.reportOf(record?.primary ?? 0);
    const isOpen = record?.phase === 'serving' && report !== null && (!report.isReadOnly || group.view().isFull);
    return isOpen ? '' : group.view().reason || 'the primary is still read-only';
  }

  async #whyNotQuiet(group: PostgresGroup): Promise<string> {
    const { record } = group;
    if (this.#groups.standby?.phase !== 'demoting') return '';
    // Its copy may take hours, in which nobody could write. Once it is too late for that, the move ends soon.
    if (this.#groups.move?.phase === 'copying') await this.#groups.operations.cancelMove().catch(() => undefined);
    if (this.#groups.move !== null) return 'a database is being moved';
    if (record?.phase !== 'serving') return 'it has no primary at the moment';
    if (!group.reportOf(record.primary)?.isReadOnly) return 'the primary is not read-only yet';
    const writers = await askServer(group, record.primary, this.#node.clock)(END_WRITERS);
    return writers.every(([isEnded]) => isEnded !== null) ? '' : 'transactions are ending';
  }

  /** The caller has begun a phase. Once this node has caught up, any other phase means that it is over. */
  async #afterPhase(whyNot: (group: PostgresGroup) => string | Promise<string>): Promise<{ result: string }> {
    return (await this.#groups.catchUpStandby())
      ? waitFor(() => this.#firstOf(whyNot))
      : Promise.reject(unavailable(NOT_HEARD));
  }

  async #firstOf(whyNot: (group: PostgresGroup) => string | Promise<string>): Promise<string> {
    const reasons = await Promise.all(this.#groups.all.filter(({ record }) => record !== null).map(whyNot));
    return reasons.find((reason) => reason !== '') ?? '';
  }
}

function hasLostData(group: PostgresGroup): boolean {
  return group.record !== null && isLost(group.record, (node) => group.reportOf(node));
}

async function waitFor(whyNot: () => string | Promise<string>): Promise<{ result: string }> {
  for (const end_ms = performance.now() + POLL_MS; ; await pause(LOOK_MS)) {
    const result = await whyNot();
    if (result === '' || performance.now() > end_ms) return { result };
  }
}
