/**
 * Snapshots for tests. They are read and written through the doors, as any client would: no node restarts and no database is replaced,
 * so the test's own connections and prepared statements stay valid. A restore rewrites only what differs.
 */
import { FolkmootError } from '../../base/errors.ts';
import type { Snapshot } from '../cluster-api.ts';
import { allEnded, type DoorData, type Entrance, type Visit } from './door-data.ts';

export class Snapshots {
  readonly #enter: () => Promise<Entrance>;
  readonly #taken = new WeakMap<Snapshot, readonly DoorData[]>();
  #last: Snapshot | undefined;
  /** Calls take turns. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(enter: () => Promise<Entrance>) {
    this.#enter = enter;
  }

  take(): Promise<Snapshot> {
    return this.#visit(async (visit) => {
      // Loaded here, since most clusters never need the clients.
      const [{ readSql }, { readRedis }, { readCql }] = await Promise.all([
        import('./sql-data.ts'),
        import('./redis-data.ts'),
        import('./cql-data.ts'),
      ]);
      const readers = [readRedis, readCql, ...(visit.status.postgres === undefined ? [] : [readSql])];
      const snapshot: Snapshot = { [Symbol.toStringTag]: 'Snapshot' };
      this.#taken.set(snapshot, await allEnded(readers.map((read) => read(visit))));
      this.#last = snapshot;
      return snapshot;
    });
  }

  restore(snapshot?: Snapshot): Promise<void> {
    return this.#visit(async (visit) => {
      const chosen = snapshot ?? this.#last;
      const doors = chosen && this.#taken.get(chosen);
      if (doors === undefined) {
        const text = snapshot === undefined ? 'no snapshot has been taken' : 'this is no snapshot of this cluster';
        throw new FolkmootError('NOT_FOUND', text, 'Take one after seeding, and restore that.');
      }
      const steps = await allEnded(doors.map((door) => door.prepare(visit)));
      await allEnded(steps.map((step) => step()));
    });
  }

  #visit<Result>(work: (visit: Visit) => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(async () => {
      using connections = new DisposableStack();
      const closeLater: Visit['closeLater'] = (connection) => connections.adopt(connection, () => connection.close());
      return await work({ ...(await this.#enter()), closeLater });
    });
    this.#turn = result.catch(() => undefined);
    return result;
  }
}
