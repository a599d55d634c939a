/** The disk space of a CQL time series with a TTL: 60 partitions that are written in turn, 50 rows to a batch, 41 bytes of values a row. */
import { bytesValue, intValue, textValue } from '../cql/client.ts';
import { CqlSession } from '../cql/session.ts';
import { inTurns, type Part, storeBytes } from './part.ts';

const SENSORS = 60;
const BATCH_ROWS = 50;
const WRITERS = 4;
const FIRST_MS = 1_790_000_000_000;

export const timeSeries: Part = {
  hasPeers: false,
  async *measure(sides, { keys }) {
    const batches = Math.ceil(keys / 10 / BATCH_ROWS);
    const bytes = await inTurns(sides, 1, async (side) => {
      const before = storeBytes(side);
      await fill(await CqlSession.open(side.subject.cql?.nodes ?? []), batches);
      await side.subject.untilQuiet();
      return (storeBytes(side) - before) / (batches * BATCH_ROWS);
    });
    yield { name: 'row', title: 'bytes of a row in one store, as loaded', rounds: bytes };
  },
};

async function fill(session: CqlSession, batches: number): Promise<void> {
  await session.query(`CREATE TABLE readings (sensor text, day int, at timestamp, temp double, hum float, status text, ticket int,
    PRIMARY KEY ((sensor, day), at)) WITH CLUSTERING ORDER BY (at DESC) AND default_time_to_live = ${30 * 86_400}`);
  const insert = await session.prepare(
    'INSERT INTO readings (sensor, day, at, temp, hum, status, ticket) VALUES (?, ?, ?, ?, ?, ?, ?)',
  );
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < batches) {
      const batch = next++;
      const first = Math.floor(batch / SENSORS) * BATCH_ROWS;
      await session.batch(
        insert,
        Array.from({ length: BATCH_ROWS }, (_, row) => rowOf(batch % SENSORS, first + row)),
      );
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  session.close();
}

function rowOf(sensor: number, second: number): Buffer[] {
  const [at, temp, hum] = [Buffer.alloc(8), Buffer.alloc(8), Buffer.alloc(4)];
  at.writeBigInt64BE(BigInt(FIRST_MS + second * 1_000));
  temp.writeDoubleBE(Math.round(150 + Math.random() * 100) / 10);
  hum.writeFloatBE(Math.round(300 + Math.random() * 400) / 10);
  const ticket = intValue(Math.floor(Math.random() * 100_000));
  return [textValue(`sensor-${sensor}`), intValue(1), ...[at, temp, hum].map(bytesValue), textValue('ok'), ticket];
}
