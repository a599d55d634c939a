/** Workers of job queues, with their default settings and on a node that lives, while the leader of their keys dies again and again. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { JobFlow } from '../support/libraries/job-flow.ts';
import { PATIENCE, siteBesideLeader } from '../support/libraries/scenario.ts';
import { QUEUE_LIBRARIES } from '../support/probes.ts';
import { needs } from '../support/programs.ts';

const DEATHS = Number(process.env['FAILOVER_ROUNDS'] ?? 10);
const LIBRARIES = ['arq', 'channels_redis', 'Celery', 'RQ'];
const JOBS_A_STEP = 10;
const hasLibraries = QUEUE_LIBRARIES !== undefined;

/** Waits until `isReached` holds for every flow, and fails as soon as a program has ended. */
async function until(flows: readonly JobFlow[], what: string, isReached: (flow: JobFlow) => boolean): Promise<void> {
  const endings = (): string[] => flows.flatMap((flow) => flow.endings);
  const late = (): string[] =>
    flows
      .filter((flow) => !isReached(flow))
      .map(({ library, done, queued }) => `${library}: ${done.length} of ${queued}`);
  await vi.waitFor(() => endings().length > 0 || expect(late(), what).toEqual([]), PATIENCE);
  if (endings().length > 0) expect.fail(`${what}, ${endings().join('\n')}`);
}

/** RQ fetches one job at a time, so this also shows that the keys have a leader. */
function untilAllWork(flows: readonly JobFlow[], what: string): Promise<void> {
  const goals = new Map(flows.map((flow) => [flow, flow.done.length + JOBS_A_STEP]));
  return until(flows, what, (flow) => flow.done.length >= (goals.get(flow) as number));
}

test.skipIf(!hasLibraries)(
  `arq, channels_redis, Celery and RQ live through the deaths of another node, and run every job once${needs(hasLibraries, 'what .ci/install release installs')}`,
  async () => {
    const cluster = await createCalmCluster({ nodes: 3, options: { postgres: 'off' } });
    onTestFinished(() => cluster.close());
    const { site, victim } = await siteBesideLeader(cluster);
    onTestFinished(() => site.close());
    const isLeading = async (): Promise<boolean> => (await cluster.leaderOf(site.tag)) === victim;
    const flows = LIBRARIES.map((library) => new JobFlow(site, library));
    await untilAllWork(flows, 'at the start');

    for (let death = 1; death <= DEATHS; death++) {
      // On a busy machine the lead may move again while the jobs flow.
      do {
        await vi.waitFor(async () => {
          if (!(await isLeading())) await cluster.transfer(site.tag, victim);
          expect(await isLeading()).toBe(true);
        }, PATIENCE);
        await untilAllWork(flows, `before death ${death}`);
      } while (!(await isLeading()));
      await cluster.kill(victim);
      await untilAllWork(flows, `after death ${death}`);
      await cluster.start(victim);
    }

    for (const flow of flows) flow.stopQueueing();
    await until(flows, 'at the end', ({ done, queued }) => new Set(done).size >= queued);
    for (const { library, done, queued } of flows) {
      const numbers = done.toSorted((a, b) => a - b);
      expect(numbers, library).toEqual([...Array(queued).keys()]);
    }
  },
);
