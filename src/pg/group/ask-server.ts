/** One question to a server of a group, in a session of its own, for what operators ask now and then. */
import type { Duplex } from 'node:stream';
import type { Clock } from '../../base/clock.ts';
import type { NodeId } from '../../cluster/view.ts';
import { ownParameters } from '../../postgres-rules/own-session.ts';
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

/** `answer_ms`: for a question that may take long. The server has to let the session in at once all the same. */
export function askServer(group: Group, node: NodeId, clock: Clock, answer_ms = ANSWER_MS): Ask {
  return askThrough(() => group.connect(node), group.record?.version ?? 0, clock, answer_ms);
}

export function askThrough(connect: () => Duplex, majorVersion: number, clock: Clock, answer_ms = ANSWER_MS): Ask {
  // A backend that waits for a lock would outlive its connection.
  const parameters = { ...ownParameters(majorVersion), lock_timeout: String(ANSWER_MS) };
  return async (sql, database = 'postgres') => {
    const stream = connect();
    const start_ms = clock.monotonic_ms();
    let timer = clock.after(ANSWER_MS, () => stream.destroy());
    try {
      const client = await WireClient.open(stream, { ...parameters, database });
      timer.cancel();
      timer = clock.after(Math.max(0, start_ms + answer_ms - clock.monotonic_ms()), () => stream.destroy());
      const rows = await client.query(sql);
      client.terminate();
      return rows;
    } finally {
      timer.cancel();
      stream.destroy();
    }
  };
}
