/** One Redis command on random keys, sent by the load process. */
import type { LoadKind } from '../load/connection.ts';
import { MEMBER, type RequestShape, SCORE } from '../load/requests.ts';
import { type LoadTimes, runLoad } from '../load/run.ts';
import { SLOT_COUNT, slotOfKey } from '../load/slots.ts';
import { fillWith, type Point, planFor } from '../measure/points.ts';
import type { Subject } from './subjects.ts';
import { CLIENTS, type Fill, type Outcome, oncePerSubject, outcomeOf, type Work } from './work.ts';

/** Of each hash, list and sorted set. */
export const MEMBERS = 4;
const FILL_PIPELINE = 64;

export interface Command extends Pick<RequestShape, 'command' | 'expects'> {
  readonly isWrite: boolean;
  readonly fill: Fill;
  readonly load?: LoadKind;
  /** Instead of 50. */
  readonly clients?: number;
}

function pointOf(shape: Point['shape'], isWrite: boolean, pipeline: number): Point {
  return { name: '', title: '', shape, isWrite, clients: CLIENTS, pipeline };
}

export function fillBy(expects: Command['expects'], ...command: string[]): Fill {
  const point = pointOf({ command, expects, members: 1 }, true, FILL_PIPELINE);
  return oncePerSubject((subject, keys) => fillAll(subject, point, keys));
}

async function fillAll(subject: Subject, point: Point, keys: number): Promise<void> {
  const { errors } = await fillWith(subject, point, keys);
  if (errors > 0) throw new Error(`${errors} errors while filling`);
}

async function run(subject: Subject, point: Point, keys: number, times: LoadTimes): Promise<Outcome> {
  const plan = await planFor(subject, point, keys);
  const result = await runLoad(plan, times);
  const { errors, errorSamples, misses, waitShort, moved } = result;
  if (errors + misses + waitShort > 0)
    throw new Error([`${errors} errors, ${misses} misses, ${waitShort} short WAITs`, ...errorSamples].join('\n'));
  if (moved > 0) console.warn(`${subject.name}: a leader has changed, and ${moved} requests were sent again`);
  return outcomeOf(result);
}

/** ZRANK of random members of one sorted set, which has as many as other rows have keys. One primary serves it. */
export function rankWork(): Work {
  const hotKey = 'ranked';
  const on = (members: number, isWrite: boolean, ...command: string[]): Point => ({
    ...pointOf({ command, expects: ':', members, hotKey }, isWrite, isWrite ? FILL_PIPELINE : 1),
    keyCount: 1,
  });
  return {
    fill: oncePerSubject((subject, members) => fillAll(subject, on(members, true, 'ZADD', hotKey, SCORE, MEMBER), 1)),
    run: (subject, members, times) => run(subject, on(members, false, 'ZRANK', hotKey, MEMBER), 1, times),
    busiestNode: async (subject) => {
      const slot = slotOfKey(hotKey);
      return (await subject.slots()).find(({ first, last }) => first <= slot && slot <= last)?.node ?? 0;
    },
  };
}

export function commandWork({ command, expects, isWrite, fill, ...load }: Command, pipeline: number): Work {
  const point = { ...pointOf({ command, expects, members: MEMBERS }, isWrite, pipeline), ...load };
  return { fill, run: (subject, keys, times) => run(subject, point, keys, times) };
}

/** The same work without regard to leaders: each pipeline has keys of all tablets. */
export function atSinglePorts(work: Work): Work {
  return {
    ...work,
    run(subject, keys, times) {
      const nodes = subject.singleNodes;
      const ranges = Array.from({ length: SLOT_COUNT }, (_, slot) => ({
        first: slot,
        last: slot,
        node: slot % nodes.length,
      }));
      return work.run({ ...subject, nodes, slots: async () => ranges }, keys, times);
    },
  };
}
