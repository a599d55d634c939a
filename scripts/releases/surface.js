// Prints what a built package offers, one fact a line: types, options, commands, HTTP paths, error codes and metrics.
// A later version may add lines, and drops none (test/upgrades/released-surface.test.ts). To record a release:
//
//   node scripts/releases/surface.js COMMIT > test/released-surface/VERSION.txt
import { existsSync } from 'node:fs';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { buildCommit } from './build-commit.js';
import { typeFacts } from './type-facts.js';

const [commit] = process.argv.slice(2);
const root = commit === undefined ? fileURLToPath(new URL('../..', import.meta.url)) : await buildCommit(commit);
const load = (path) => (existsSync(`${root}/dist/${path}.js`) ? import(pathToFileURL(`${root}/dist/${path}.js`)) : {});

const facts = [
  ...typeFacts(root, commit === undefined),
  ...(await commandFacts()),
  ...(await routeFacts()),
  ...(await metricFacts()),
];
process.stdout.write(`${[...new Set(facts)].sort().join('\n')}\n`, () => process.exit(0));

async function commandFacts() {
  const { COMMANDS } = { ...(await load('cli/program')), ...(await load('cli/commands')) };
  const { OPTIONS } = await load('base/options');
  return [
    ...COMMANDS.map(({ name }) => `command ${name}`),
    ...Object.entries(OPTIONS).flatMap(([name, { commands, choices = [] }]) => [
      ...commands.map((command) => `option --${name} of ${command}`),
      ...choices.map((choice) => `option --${name}=${choice}`),
    ]),
  ];
}

async function routeFacts() {
  const { ROUTES } = await load('admin/routes');
  return ROUTES.map(({ method, path }) => `route ${method} ${path}`);
}

/** Watches a node being put together. A scrape would name no labels of a metric without samples. */
async function metricFacts() {
  const { PrometheusMetrics } = await load('admin/prometheus');
  const found = [];
  for (const method of ['counter', 'counters', 'gauge', 'gauges', 'histogram']) {
    const register = PrometheusMetrics.prototype[method];
    PrometheusMetrics.prototype[method] = function (name, help, third, ...rest) {
      const labels = method.endsWith('s') ? third : [];
      found.push(`metric ${name}`, ...labels.map((label) => `metric ${name}{${label}}`));
      return register.call(this, name, help, third, ...rest);
    };
  }
  const { completeNodeOptions, Node } = await load('index');
  new Node(completeNodeOptions({ dataFolder: 'never-opened' }));
  (await load('node/node-metrics')).registerCertificateMetrics?.(new PrometheusMetrics(), {});
  return found;
}
