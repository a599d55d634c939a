/** Tells a backup how busy the busiest node is: the share of the next `over_ms` in which its main thread works. */
import { finite, recordOf, type TypeOf } from '../../base/shape.ts';
import { delay } from '../metadata/group.ts';
import { malformed } from './messages.ts';
import type { Requests } from './requests.ts';

const OVER_MS_MAX = 1_000;

const utilizationRequest = recordOf({ over_ms: finite });
export type UtilizationRequest = TypeOf<typeof utilizationRequest>;

/** `worked_ms`: for how long this node's main thread has worked so far. */
export function serveUtilization(requests: Requests, worked_ms: () => number): void {
  const { node } = requests;
  requests.serve('utilization-here', utilizationRequest, async ({ over_ms }) => {
    if (!(over_ms > 0 && over_ms <= OVER_MS_MAX)) throw malformed(`a measurement lasts at most ${OVER_MS_MAX} ms`);
    const [began_ms, before_ms] = [node.clock.monotonic_ms(), worked_ms()];
    await delay(node.clock, over_ms);
    return { result: (worked_ms() - before_ms) / (node.clock.monotonic_ms() - began_ms) };
  });
  requests.serve('utilization', utilizationRequest, async (request) => {
    const asked = node.view().nodes.map(({ id }) => requests.ask<number>('utilization-here', request, { node: id }));
    const answers = await Promise.allSettled(asked);
    return { result: Math.max(0, ...answers.map((each) => (each.status === 'fulfilled' ? each.value.result : 0))) };
  });
}
