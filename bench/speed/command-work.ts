/** One Redis command on random keys, sent by the load process. */
import type { RequestShape } from '../load/requests.ts';
import { runLoad } from '../load/run.ts';
import { SLOT_COUNT } from '../load/slots.ts';
import { fillWith, type Point, planFor } from '../measure/points.ts';
import { CLIENTS, type Fill, oncePerSubject, type Work } from './work.ts';

/** Of each hash, list and sorted set. */
export const MEMBERS = 4;
const FILL_PIPELINE = 64;

export interface Command extends Pick<RequestShape, 'command' | 'expects'> {
  readonly isWrite: boolean;
  readonly fill: Fill;
}

function pointOf(shape: Point['shape'], isWrite: boolean, pipeline: number): Point {
  return { name: '', title: '', shape, isWrite, clients: CLIENTS, pipeline };
}

export function fillBy(expects: Command['expects'], ...command: string[]): Fill {
  return oncePerSubject(async (subject, keys) => {
    const { errors } = await fillWith(subject, pointOf({ command, expects, members: 1 }, true, FILL_PIPELINE), keys);
    if (errors > 0) throw new Error(`${errors} errors while filling`);
  });
}

export function commandWork({ command, expects, isWrite, fill }: Command, pipeline: number): Work {
  const point = pointOf({ command, expects, members: MEMBERS }, isWrite, pipeline);
  return {
    fill,
    async run(subject, keys, times) {
      const { opsPerSecond, errors, errorSamples, misses, waitShort, moved } = await runLoad(
        await planFor(subject, point, keys),
        times,
      );
      if (errors + misses + waitShort > 0)
        throw new Error([`${errors} errors, ${misses} misses, ${waitShort} short WAITs`, ...errorSamples].join('\n'));
      if (moved > 0) console.warn(`${subject.name}: a leader has changed, and ${moved} requests were sent again`);
      return opsPerSecond;
    },
  };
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
