/** The generated parts of the manual agree with the code. `npm run docs` rewrites them. */
import { readFileSync } from 'node:fs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { PrometheusMetrics } from '../../src/admin/prometheus.ts';
import { commandSpecs } from '../../src/doors/redis/commands/all.ts';
import { completeNodeOptions, Node } from '../../src/index.ts';
import { registerCertificateMetrics } from '../../src/node/status/node-metrics.ts';
import type { CertificateFiles } from '../../src/node/tls/certificate-files.ts';
import { adminPage } from './admin-page.ts';
import { commandsPage } from './commands-page.ts';
import { configurationPage } from './configuration-page.ts';
import { errorsPage } from './errors-page.ts';
import { limitsPage } from './limits-page.ts';
import { type MetricDescription, metricsPage } from './metrics-page.ts';
import { accessPage } from './permissions-page.ts';
import { redisDocumentation } from './redis-commands-page.ts';

const DOCS = '../../docs';

test.each([
  ['admin-api', adminPage],
  ['cli', commandsPage],
  ['configuration', configurationPage],
  ['errors', errorsPage],
  ['limits', limitsPage],
  ['metrics', () => metricsPage(registeredMetrics())],
  ['permissions', accessPage],
  ['redis-commands', () => redisDocumentation(commandSpecs)],
])('docs/reference/%s.md is current (npm run docs)', async (name, write) => {
  await expect(write()).toMatchFileSnapshot(`${DOCS}/reference/${name}.md`);
});

test('docs/getting-started/first-programs.md shows the programs that are tested', async () => {
  const path = `${DOCS}/getting-started/first-programs.md`;
  const read = (file: string): string => readFileSync(new URL(file, import.meta.url), 'utf8');
  const listing = /(<!-- (examples\/\S+) -->\n```\w+\n).*?```/gs;
  expect(read(path).match(listing)).toHaveLength(3);
  const text = read(path).replace(listing, (_all, head, file) => `${head}${read(`${DOCS}/../${file}`)}\`\`\``);
  await expect(text).toMatchFileSnapshot(path);
});

/** Watches a node being put together. A scrape would not do: it names no labels of a metric without samples. */
function registeredMetrics(): MetricDescription[] {
  onTestFinished(() => void vi.restoreAllMocks());
  const kinds = [
    ['counter', 'counter'],
    ['counters', 'counter'],
    ['gauge', 'gauge'],
    ['gauges', 'gauge'],
    ['histogram', 'histogram'],
  ] as const;
  const spies = kinds.map(([method, type]) => ({ type, spy: vi.spyOn(PrometheusMetrics.prototype, method) }));
  new Node(completeNodeOptions({ dataFolder: 'never-opened' }));
  registerCertificateMetrics(new PrometheusMetrics(), {} as CertificateFiles);
  return spies.flatMap(({ type, spy }) =>
    (spy.mock.calls as unknown[][]).map(([name, help, third, fourth]) => {
      const labels = type === 'histogram' ? Object.keys(fourth ?? {}) : third;
      return { name: String(name), help: String(help), type, labels: Array.isArray(labels) ? labels : [] };
    }),
  );
}
