/**
 * What a client writes or deletes after a logged batch stays, however late the cluster finishes the batch and however often a driver has
 * sent it: the batch has the older stamp.
 */
import type { RegisterInput, RegisterOutput } from '../../linearizability/models/register.ts';
import type { CqlSession } from '../cql-session.ts';
import { WrongReply } from '../outcome.ts';
import { defineCqlWorkload } from '../workload.ts';
import { RetryingDriver, stamped } from './cql-driver.ts';
import { REGISTERS } from './cql-tables.ts';

const SET = `UPDATE ${REGISTERS} SET v = ? WHERE k = ?`;
const DELETE = `DELETE FROM ${REGISTERS} WHERE k = ?`;
const GET = `SELECT v FROM ${REGISTERS} WHERE k = ?`;
const PARTS = ['a', 'b', 'c'] as const;
/** The row that is deleted after the batch. */
const DELETED = 'd';

export const cqlNewestWorkload = defineCqlWorkload<RegisterInput, RegisterOutput | undefined>({
  name: 'cqlnewest',
  what: 'logged batch, then a newer UPDATE or DELETE of each row; with retries',
  model: 'register',
  keys: 'fresh',
  draw: ({ token }) => ['set', token],

  async perform(session, key, input) {
    if (input[0] === 'get') return readParts(session, key);
    const value = String(input[1]);
    const driver = new RetryingDriver(session);
    const statements = [...PARTS, DELETED].map((part) => ({ text: SET, values: [`older than ${value}`, key + part] }));
    const older = stamped({ batch: 'logged', statements });
    await driver.write(older);
    const newer = [
      ...PARTS.map((part) => ({ text: SET, values: [value, key + part] })),
      { text: DELETE, values: [key + DELETED] },
    ];
    await Promise.all(newer.map((statement) => driver.write(stamped({ statement }))));
    // As an attempt that has waited in the socket of a paused node, also in runs without such a pause.
    if (value.charCodeAt(value.length - 1) % 2 === 0) await driver.attempt(older);
    await driver.settle();
    return undefined;
  },

  read: ['get'],
  isWrite: (input) => input[0] !== 'get',
  trace: {
    written: (input) => (input[0] === 'set' ? [String(input[1])] : []),
    shown: (output) => (typeof output === 'string' ? [output] : []),
  },
});

/** The value of all three, or what the rows are when they differ or the deleted one is there. */
async function readParts(session: CqlSession, key: string): Promise<string | null> {
  const [deleted, ...values] = await Promise.all(
    [DELETED, ...PARTS].map(async (part) => {
      const value = (await session.execute(GET, key + part))[0]?.['v'] ?? null;
      if (value === null || typeof value === 'string') return value;
      throw new WrongReply(`a text or nothing was expected: ${JSON.stringify(value)}`);
    }),
  );
  const agree = deleted === null && values.every((value) => value === values[0]);
  return agree ? (values[0] ?? null) : [...values, deleted].join(', ');
}
