/**
 * Ten elements from a random place in sorted sets of 10,000 members, and ten rows from a random place in one CQL partition. Then ranks in
 * those sets while their scores change, as on a leaderboard.
 */
import { intValue } from '../cql/client.ts';
import { CqlSession, rowCountOf } from '../cql/session.ts';
import { fillPartition, TABLE } from '../latency/cql-table.ts';
import { KEY, MEMBER, type RequestShape, SCORE } from '../load/requests.ts';
import { runLoad } from '../load/run.ts';
import { fillWith, type Point, planFor } from '../measure/points.ts';
import { CLIENTS } from '../speed/work.ts';
import { freshSeed, inTurns, type Part, type Side, untilMerged } from './part.ts';

const MEMBERS = 10_000;
const READ = 10;
const TIMES = { warmup_ms: 1_000, window_ms: 3_000 };

const pointOf = (expects: RequestShape['expects'], isWrite: boolean, ...command: string[]): Point => ({
  name: '',
  title: '',
  shape: { command, expects, members: MEMBERS },
  isWrite,
  clients: CLIENTS,
  pipeline: 16,
});

export const seeks: Part = {
  hasPeers: false,
  async *measure(sides, { keys, rounds }) {
    const elements = Math.ceil(keys / 10);
    const sets = Math.ceil(elements / MEMBERS);
    await inTurns(sides, 1, ({ subject }) => fillWith(subject, pointOf(':', true, 'ZADD', KEY, '0', MEMBER), sets));
    await Promise.all(sides.map(untilMerged));
    const range = pointOf('*', false, 'ZRANGEBYLEX', KEY, `[${MEMBER}`, '+', 'LIMIT', '0', `${READ}`);
    const inSets = await inTurns(sides, rounds, (side) => commandRate(side, sets, range));
    yield { name: 'sorted-sets', title: 'ZRANGEBYLEX, pipeline 16, a second', rounds: inSets };
    const opened = await inTurns(sides, 1, async ({ subject }) => {
      const session = await CqlSession.open(subject.cql?.nodes ?? []);
      await session.query(TABLE);
      await fillPartition(session, elements);
      return session;
    });
    await Promise.all(sides.map(untilMerged));
    const sessions = opened.flat();
    const inPartition = await inTurns(sides, rounds, (side) =>
      selectRate(sessions[sides.indexOf(side)] as CqlSession, elements),
    );
    yield { name: 'partition', title: 'CQL SELECT, a second', rounds: inPartition };
    const [score, rank] = [pointOf(':', true, 'ZADD', KEY, SCORE, MEMBER), pointOf(':', false, 'ZRANK', KEY, MEMBER)];
    const ranks = await inTurns(sides, rounds, (side) => commandRate(side, sets, score, rank));
    yield { name: 'ranks', title: 'ZADD and ZRANK in turn, pipeline 16, a second', rounds: ranks };
  },
};

async function commandRate({ subject }: Side, sets: number, point: Point, other?: Point): Promise<number> {
  const plan = await planFor(subject, point, sets);
  const mixed = other && { otherShape: (await planFor(subject, other, sets)).shape };
  const { opsPerSecond, errors } = await runLoad({ ...plan, ...mixed, seed: freshSeed() }, TIMES);
  if (errors > 0) throw new Error(`${subject.name} refused ${errors} commands`);
  return opsPerSecond;
}

async function selectRate(session: CqlSession, rows: number): Promise<number> {
  const select = await session.prepare(`SELECT * FROM t WHERE k = 0 AND c >= ? LIMIT ${READ}`);
  const begin_ms = performance.now() + TIMES.warmup_ms;
  let count = 0;
  const read = async (): Promise<void> => {
    while (performance.now() < begin_ms + TIMES.window_ms) {
      const answer = await session.execute(select, intValue(Math.floor(Math.random() * (rows - READ))));
      if (rowCountOf(answer) !== READ) throw new Error('rows are missing');
      if (performance.now() >= begin_ms) count += 1;
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, read));
  return (count * 1_000) / TIMES.window_ms;
}
