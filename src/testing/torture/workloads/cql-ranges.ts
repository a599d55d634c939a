/** A partition of which some rows expire and a range is deleted; its index has to follow. */
import type { CqlSession } from '../cql-session.ts';
import { defineCqlWorkload } from '../workload.ts';
import { sendOnce, stamped } from './cql-driver.ts';
import { EVENTS } from './cql-tables.ts';
import { asRegister, expectReply, LONG_LIFE_S, outliveShortLife, SHORT_LIFE_S } from './life-cycle.ts';

const ROWS = Array.from({ length: 40 }, (_, number) => number);
const DELETED = { from: 10, below: 20 };
/** The row that is written last. */
const LAST = ROWS.length;
const isBrief = (number: number): boolean => number % 3 === 0;
const KEPT = ROWS.filter((number) => !isBrief(number) && (number < DELETED.from || number >= DELETED.below));
const INSERT = `INSERT INTO ${EVENTS} (k, n, v) VALUES (?, ?, ?) USING TTL ?`;
const DELETE = `DELETE FROM ${EVENTS} WHERE k = ? AND n >= ? AND n < ?`;

export const cqlRangesWorkload = defineCqlWorkload({
  name: 'cqlranges',
  what: 'INSERT USING TTL, DELETE of a range, SELECT by an index',
  ...asRegister<CqlSession>({
    async prepare(session, key, token) {
      const statements = ROWS.map((n) => ({
        text: INSERT,
        values: [key, n, token, isBrief(n) ? SHORT_LIFE_S : LONG_LIFE_S],
      }));
      const insertion = stamped({ batch: 'unlogged', statements });
      await sendOnce(session, insertion);
      await outliveShortLife();
      await sendOnce(session, stamped({ statement: { text: DELETE, values: [key, DELETED.from, DELETED.below] } }));
      // An attempt that comes late brings back neither what was deleted nor what has expired.
      await sendOnce(session, insertion);
      const rows = await session.execute(`SELECT n FROM ${EVENTS} WHERE v = ?`, token);
      expectReply(
        `the index of ${key}`,
        rows.map(({ n }) => n),
        KEPT,
      );
    },
    publish: (session, key, token) => session.execute(INSERT, key, LAST, token, LONG_LIFE_S),
    async read(session, key) {
      const rows = await session.execute(`SELECT n, v FROM ${EVENTS} WHERE k = ?`, key);
      const last = rows.at(-1);
      if (last?.['n'] !== LAST) return null;
      expectReply(
        `SELECT of ${key}`,
        rows,
        [...KEPT, LAST].map((n) => ({ n, v: last['v'] })),
      );
      return String(last['v']);
    },
  }),
});
