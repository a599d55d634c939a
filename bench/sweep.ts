/** The CPU time of everyday operations at each door, beside its peer: `npm run bench -- sweep [DOOR...]`. */
import { rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { rootOfCommit } from './speed/subjects.ts';
import { cqlDoor } from './sweep/cql-door.ts';
import { type Door, type Side, sweep } from './sweep/door.ts';
import { redisDoor } from './sweep/redis-door.ts';
import { sqlDoor } from './sweep/sql-door.ts';
import { transferDoor } from './sweep/transfer-door.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const flags = Flags.parse(
  'Measures the CPU time of everyday operations beside a peer. Name any of redis, cql, sql and transfer; the default is all.',
  {
    only: { default: '', help: 'a regular expression for the names of the cases' },
    list: { default: '', isSwitch: true, help: 'print the names, and measure nothing' },
    rounds: { default: '5', help: 'turns of each side in a case' },
    'turn-ms': { default: '150', help: 'the CPU time that a turn takes; one of SQL lasts at least a second' },
    'file-keys': { default: '100000', help: 'keys or rows in the large files of transfer' },
    commit: { default: '', help: 'an earlier commit, which is built and measured too' },
    before: { default: '', help: 'another built package, which is measured too' },
    'no-peer': { default: '', isSwitch: true, help: 'leave the peers out' },
    cassandra: { default: process.env['CASSANDRA_HOME'] ?? '', help: 'folder with the jars of Cassandra in lib/' },
    profile: { default: '', help: 'a folder for a CPU profile of the working tree in each case but those of SQL' },
  },
  ['redis', 'cql', 'sql', 'transfer'],
);

const folder = makeWorkFolder(ROOT, undefined);
endServersWithThisProcess(() => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
const only = new RegExp(flags.text('only'));
const others = [
  ...flags.list('before').map((root) => ({ name: 'before', root: resolve(root) })),
  ...(await Promise.all(flags.list('commit').map(async (name) => ({ name, root: await rootOfCommit(name) })))),
];

async function measure<S extends Side>(name: string, door: Door<S>): Promise<void> {
  const cases = door.cases.filter((each) => only.test(each.name));
  if (cases.length === 0 || (flags.words.length > 0 && !flags.words.includes(name))) return;
  if (flags.isOn('list')) {
    for (const each of cases) console.log(`${name}: ${each.name}`);
    return;
  }
  const builds = [{ name: 'tree', root: ROOT, profiles: flags.text('profile') }, ...others];
  const [own, peer] = await Promise.all([
    Promise.all(builds.map((build, at) => door.start({ profiles: '', ...build }, join(folder, `${name}-${at}`)))),
    flags.isOn('no-peer') ? undefined : door.startPeer(join(folder, `${name}-peer`)),
  ]);
  const settings = { rounds: Math.max(1, Math.floor(flags.number('rounds'))), turn_ms: flags.number('turn-ms') };
  try {
    if (!(await sweep({ ...door, cases }, own, peer, settings))) process.exitCode = 1;
  } finally {
    await Promise.all([...own, peer].map((side) => side?.stop()));
  }
}

await measure('redis', redisDoor);
await measure('cql', cqlDoor(flags.text('cassandra')));
await measure('sql', sqlDoor);
await measure('transfer', transferDoor(flags.number('file-keys'), join(folder, 'files')));
process.exit();
