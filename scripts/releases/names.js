// Prints the names that the built package offers, one a line. The next release may add names, and drops none
// (test/upgrades/released-names.test.ts). At a release:
//
//   node scripts/releases/names.js > test/upgrades/released-names.txt
import { fileURLToPath } from 'node:url';
import ts from 'typescript';

const ENTRIES = { folkmoot: 'index', 'folkmoot/testing': 'testing/index' };
const built = (path) => new URL(`../../dist/${path}`, import.meta.url);
const load = (path) => import(built(`${path}.js`));

const names = [...(await libraryNames()), ...(await commandNames()), ...(await routeNames()), ...(await metricNames())];
process.stdout.write(`${[...new Set(names)].sort().join('\n')}\n`, () => process.exit(0));

async function libraryNames() {
  const { ERRORS, Node } = await load('index');
  const methods = Object.getOwnPropertyNames(Node.prototype).filter((name) => name !== 'constructor');
  return [
    ...Object.entries(ENTRIES).flatMap(([entry, path]) =>
      exportsOf(path).map((name) => `export ${name} from ${entry}`),
    ),
    ...Object.keys(ERRORS).map((code) => `error ${code}`),
    ...methods.map((name) => `method Node.${name}`),
  ];
}

/** With the types, which only the declarations have. */
function exportsOf(path) {
  const file = fileURLToPath(built(`${path}.d.ts`));
  const program = ts.createProgram([file], { noResolve: true, noLib: true, types: [] });
  const checker = program.getTypeChecker();
  return checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file))).map(({ name }) => name);
}

async function commandNames() {
  const { COMMANDS } = await load('cli/commands');
  const { OPTIONS } = await load('base/options');
  return [
    ...COMMANDS.map(({ name }) => `command ${name}`),
    ...Object.entries(OPTIONS).flatMap(([name, { commands, choices = [] }]) => [
      ...commands.map((command) => `option --${name} of ${command}`),
      ...choices.map((choice) => `option --${name}=${choice}`),
    ]),
  ];
}

async function routeNames() {
  const { ROUTES } = await load('admin/routes');
  return ROUTES.map(({ method, path }) => `route ${method} ${path}`);
}

/** Watches a node being put together. A scrape would name no labels of a metric without samples. */
async function metricNames() {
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
  (await load('node/status/node-metrics')).registerCertificateMetrics(new PrometheusMetrics(), {});
  return found;
}
