import type { BackupService } from '../../cluster/backup/backup-service.ts';
import { unavailable } from '../../cluster/backup/messages.ts';
import type { SealRequest } from '../../cluster/backup/seal.ts';
import type { NodeId } from '../../cluster/view.ts';
import { readDatabases, STANDARD_DATABASES } from '../databases/directory.ts';
import type { PostgresGroups } from '../databases/postgres-groups.ts';
import type { GroupId } from '../group/group-record.ts';
import type { GroupsState, HandlersOf, SqlGroupsCalls, SqlMarks } from './calls.ts';
import type { CaptureService } from './capture-service.ts';

/** Of this node's gateway (doors/postgres/client-pause.ts). */
export interface ClientPause {
  begin(name: string, most_ms: number): void;
  end(name: string): boolean;
}

const PAUSE_MS_MAX = 1_000;
const DONE = { result: null };

export class GroupsService {
  readonly #backup: BackupService;
  readonly #groups: PostgresGroups;
  readonly #pause: ClientPause;
  readonly #captureOf: (group: GroupId) => CaptureService;

  readonly handlers: HandlersOf<SqlGroupsCalls> = {
    'sql-groups': async () => ({ result: this.#state() }),
    'sql-add-group': async ({ count }) => {
      if (this.#groups.all.length < count) await this.#groups.operations.add();
      return DONE;
    },
    'sql-list': async ({ group, databases }) => {
      const added = databases.filter((name) => !STANDARD_DATABASES.includes(name));
      await this.#groups.change({ type: 'list-databases', group, added });
      return DONE;
    },
    'sql-pause': async ({ name }) => {
      this.#pause.begin(name, PAUSE_MS_MAX);
      return DONE;
    },
    'sql-go-on': async ({ name, groups }) => {
      if (!this.#pause.end(name)) throw unavailable('the groups of PostgreSQL servers were not marked in time');
      const state = this.#state();
      // Any node may have the primary that has acted on a phase before the others have heard of it.
      if (state.isSplitting || String(state.groups) !== String(groups)) throw unavailable('a database is being moved');
      return DONE;
    },
  };

  constructor(
    backup: BackupService,
    groups: PostgresGroups,
    pause: ClientPause,
    captureOf: (group: GroupId) => CaptureService,
  ) {
    this.#backup = backup;
    this.#groups = groups;
    this.#pause = pause;
    this.#captureOf = captureOf;
  }

  /** Before the tablets hold for a seal. */
  async prepare(request: SealRequest): Promise<void> {
    const { groups } = this.#state();
    await Promise.all(groups.map((id) => this.#captureOf(id).prepare()));
    if (request.fitsRoundTrips && this.#pausesClients(groups))
      await Promise.all(this.#liveNodes().map((node) => this.#backup.ask('last-seal', null, { node })));
  }

  /** While they hold. Null for a cluster without SQL. */
  async mark(name: string): Promise<SqlMarks | null> {
    const { groups } = this.#state();
    const markAll = async (): Promise<SqlMarks | null> => {
      const [first = null, ...others] = await Promise.all(groups.map((id) => this.#captureOf(id).mark()));
      if (first === null || others.length === 0) return first;
      return { ...first, others: Object.fromEntries(others.map((mark, at) => [groups[at + 1], mark])) };
    };
    if (!this.#pausesClients(groups)) return markAll();
    const nodes = this.#liveNodes();
    const askAll = (call: string) =>
      Promise.all(nodes.map((node) => this.#backup.ask(call, { name, groups }, { node })));
    try {
      await askAll('sql-pause');
      return await markAll();
    } finally {
      await askAll('sql-go-on');
    }
  }

  #pausesClients(groups: readonly GroupId[]): boolean {
    return groups.length !== 1 || this.#groups.move !== null;
  }

  #liveNodes(): NodeId[] {
    return this.#backup.node.view().nodes.flatMap(({ id, alive }) => (alive ? [id] : []));
  }

  #state(): GroupsState {
    const { all, move, records } = this.#groups;
    return {
      groups: all.filter(({ id }) => id !== move?.to).map(({ id }) => id),
      databases: all.length > 1 ? [...readDatabases(records).keys()] : [],
      isSplitting: move !== null && move.phase !== 'copying',
    };
  }
}
