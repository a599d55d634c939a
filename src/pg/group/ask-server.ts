/** One question to a server of a group, in a session of its own, for what operators ask now and then. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import { ownParameters } from '../../base/postgres-own-session.ts';
import type { NodeId } from '../../cluster/view.ts';
import type { Row } from '../server/local-server.ts';
import { WireClient } from '../server/wire-client.ts';
import type { GroupRecord } from './group-record.ts';

/** In the database `postgres`, unless another is named. Rejects when there is no answer in time. */
export type Ask = (sql: string, database?: string) => Promise<readonly Row[]>;

interface Group {
  readonly record: GroupRecord | null;
  connect(node: NodeId): Duplex;
}

const ANSWER_MS = 2_000;

export function askServer(group: Group, node: NodeId, clock: Clock): Ask {
  return askThrough(() => group.connect(node), group.record?.version ?? 0, clock);
}

export function askThrough(connect: () => Duplex, majorVersion: number, clock: Clock): Ask {
  // A backend that waits for a lock would outlive its connection.
  const parameters = { ...ownParameters(majorVersion), lock_timeout: String(ANSWER_MS) };
  return async (sql, database = 'postgres') => {
    const stream = connect();
    const timer = clock.after(ANSWER_MS, () => stream.destroy());
    try {
      const client = await WireClient.open(stream, { ...parameters, database });
      const rows = await client.query(sql);
      client.terminate();
      return rows;
    } finally {
      timer.cancel();
      stream.destroy();
    }
  };
}
