/** Unmodified libraries at work on one cluster, while the leader of all their keys is killed. */
import type { Cluster } from 'folkmoot/testing';
import { afterAll, beforeAll, test, vi } from 'vitest';
import { createCalmCluster } from '../support/calm.ts';
import { bullMq, celery, lettuce, rq, sidekiq } from '../support/libraries/job-queues.ts';
import { PATIENCE, type Scenario, type Site, siteBesideLeader } from '../support/libraries/scenario.ts';
import { rateLimiter, redlock, sessions, socketIo } from '../support/libraries/web-servers.ts';
import { needs } from '../support/programs.ts';

/** BullMQ is last, so that the kill meets it at full speed. */
const SCENARIOS = [celery, rq, sidekiq, lettuce, ...socketIo, sessions, redlock, rateLimiter, bullMq];

let cluster: Cluster;
let site: Site | undefined;
const begun = new Map<Scenario, ReturnType<Scenario['begin']>>();

beforeAll(async () => {
  cluster = await createCalmCluster({ nodes: 3, options: { 'request-timeout-ms': PATIENCE.timeout } });
  const beside = await siteBesideLeader(cluster);
  site = beside.site;
  for (const scenario of SCENARIOS.filter(({ isMissing }) => !isMissing)) {
    begun.set(scenario, scenario.begin(site));
    // Its own test reports a failure.
    await begun.get(scenario)?.catch(() => undefined);
  }
  await cluster.kill(beside.victim);
  for (const redis of [site.connect(0), site.connect(1)]) await vi.waitFor(() => redis.set('led', 'again'), PATIENCE);
}, 400_000);

afterAll(async () => {
  await site?.close();
  await cluster.close();
});

for (const scenario of SCENARIOS.toReversed()) {
  const { name, isMissing = false } = scenario;
  test.skipIf(isMissing)(name + needs(!isMissing, 'what .ci/install release installs'), async () =>
    (await begun.get(scenario))?.(),
  );
}
