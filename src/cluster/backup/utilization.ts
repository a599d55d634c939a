/** Tells a backup how busy the busiest node is: the share of the next `over_ms` in which its main thread works. */
import { delay } from '../metadata/group.ts';
import { malformed } from './messages.ts';
import type { Requests } from './requests.ts';

const OVER_MS_MAX = 1_000;

export interface UtilizationRequest {
  readonly over_ms: number;
}

/** `worked_ms`: for how long this node's main thread has worked so far. */
export function serveUtilization(requests: Requests, worked_ms: () => number): void {
  const { node } = requests;
  requests.serve('utilization-here', async ({ over_ms }: UtilizationRequest) => {
    if (!(over_ms > 0 && over_ms <= OVER_MS_MAX)) throw malformed(`a measurement lasts at most ${OVER_MS_MAX} ms`);
    const [began_ms, before_ms] = [node.clock.monotonic_ms(), worked_ms()];
    await delay(node.clock, over_ms);
    return { result: (worked_ms() - before_ms) / (node.clock.monotonic_ms() - began_ms) };
  });
  requests.serve('utilization', async (request: UtilizationRequest) => {
    const asked = node.view().nodes.map(({ id }) => requests.ask<number>('utilization-here', request, { node: id }));
    const answers = await Promise.allSettled(asked);
    return { result: Math.max(0, ...answers.map((each) => (each.status === 'fulfilled' ? each.value.result : 0))) };
  });
}
