// A long `folkmoot verify` for those who work on Folkmoot: minutes, kinds of disruptions by name, and the result in
// coverage/torture.json for the summary of the tests. Run `npm run build` first.
//
//   npm run torture -- --minutes=10 --seed=7 --nodes=5 --nemesis=kill,pause

import { randomInt } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { runAndShow } from '../dist/cli/verify/run.js';
import { makeNamespaces, runInRouter } from '../dist/testing/torture/namespaces.js';
import { FAULT_KINDS } from '../dist/testing/torture/plan.js';
import { recordFailedScript } from './tests/last-lines.js';

const { values } = parseArgs({
  options: {
    minutes: { type: 'string', default: '2' },
    seed: { type: 'string', default: '0' },
    // 3, and with --groups 4.
    nodes: { type: 'string' },
    // Of each node. With more than one, single processes and supervisors are killed too.
    processes: { type: 'string', default: '1' },
    // The database of the SQL workloads moves to new groups, each with a reader.
    groups: { type: 'boolean', default: false },
    // Between the nodes, and for the workloads' clients.
    tls: { type: 'boolean', default: false },
    nemesis: { type: 'string', default: FAULT_KINDS.join(',') },
    clients: { type: 'string', default: '2' },
    // The folder with the programs of another minor version of PostgreSQL.
    'other-postgres': { type: 'string' },
    out: { type: 'string' },
    sabotage: { type: 'string' },
    // The name of the namespace that this process is the router of; it gives it to itself.
    router: { type: 'string' },
    // Neither namespaces nor mounted disks, although they are to be had.
    plain: { type: 'boolean', default: false },
  },
});
const nodes = Number(values.nodes ?? (values.groups ? 4 : 3));
const faults = values.nemesis.split(',').filter(Boolean);
const unknown = faults.filter((kind) => !FAULT_KINDS.includes(kind));
if (unknown.length > 0) {
  console.error(`torture: no such disruption: ${unknown.join(', ')}. There are ${FAULT_KINDS.join(', ')}.`);
  process.exit(2);
}
if (!values.plain && values.router === undefined) {
  const code = await runInRouter();
  if (code !== null) process.exit(code);
  console.error('torture: network namespaces need root and ip; the nodes cut the network themselves');
}
const SPARE_NODES = 3;
const network =
  values.router === undefined ? {} : { network: await makeNamespaces(values.router, nodes + SPARE_NODES) };
const root = new URL('../', import.meta.url);
mkdirSync(new URL('coverage/', root), { recursive: true });
const report = await runAndShow({
  seed: Number(values.seed) || randomInt(1, 2 ** 31),
  seconds: Math.max(2, Math.round(Number(values.minutes) * 60)),
  nodes,
  processes: Number(values.processes),
  groups: values.groups,
  tls: values.tls,
  clients: Number(values.clients),
  faults,
  out: values.out,
  ...(values.sabotage === undefined ? {} : { sabotage: values.sabotage }),
  otherPostgres: values['other-postgres'],
  disks: values.router !== undefined,
  ...network,
  print: (line) => console.log(line),
});
const { verdict, seed, total, lost, gaps, problems } = report;
writeFileSync(
  new URL('coverage/torture.json', root),
  JSON.stringify({ verdict, seed, ...total, lost, gaps, problems }),
);
if (verdict !== 'valid')
  recordFailedScript(`torture with seed ${seed}: ${verdict}`, JSON.stringify({ problems, lost }));
process.exit(verdict === 'valid' ? 0 : verdict === 'violation' ? 1 : 3);
