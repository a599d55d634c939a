/** What it costs to give a store to a new node, to back it up and to restore it: `npm run bench -- transfer`. */
import { cpSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { reportComparison } from './comparison.ts';
import { describeMachine, makeWorkFolder } from './measure/machine.ts';
import { diskOf_bytes } from './measure/processes.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { FolkmootCluster, type FolkmootSetup } from './servers/folkmoot.ts';
import { buildCommit } from './servers/other-build.ts';
import { sum } from './statistics.ts';
import { checkSample, countOf, DATA_SETS, type DataSet } from './transfer/data-sets.ts';
import { measureJoining } from './transfer/new-node.ts';
import { childrenCpu_ms, folkmoot, untilAtRest } from './transfer/nodes.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const PASSPHRASE = '--passphrase=bench';
/** Tablets that were split by their bytes do not halve the slots exactly. */
const REBALANCED_SHARE_MIN = 0.4;

const flags = Flags.parse(
  'Loads one node, backs it up, gives its data to a second node in two ways, and restores it. Words choose data sets: keys, rows.',
  {
    megabytes: { default: '1100', help: "about the size of the store's files" },
    readers: { default: '50', help: 'clients that read meanwhile, each as fast as it can' },
    commit: { default: 'none', help: 'another commit, which is built and measured too' },
  },
  Object.keys(DATA_SETS),
);
const folder = makeWorkFolder(ROOT, undefined);
const remove = (path: string): void => rmSync(path, { recursive: true, force: true, maxRetries: 5 });
endServersWithThisProcess(() => remove(folder));

/** One data set on one build. */
interface Trial {
  readonly setup: FolkmootSetup;
  readonly data: DataSet;
  readonly count: number;
  readonly note: (title: string, figure: number) => void;
}

/** Of the first node, without its reserve. */
function filesBytes(cluster: FolkmootCluster): number {
  const store = join(cluster.folders[0] as string, 'store');
  const names = readdirSync(store).filter((name) => name.endsWith('.run'));
  return sum(names.map((name) => statSync(join(store, name), { throwIfNoEntry: false })?.size ?? 0));
}

async function measure(trial: Trial): Promise<void> {
  const { setup, data, count, note } = trial;
  const [backup, copy] = [join(folder, 'backup'), join(folder, 'copy')];
  const loaded = await FolkmootCluster.create(setup);
  await data.load(loaded, count);
  await untilAtRest(loaded, () => filesBytes(loaded));
  const gigabytes = filesBytes(loaded) / 1e9;
  note('files, GB', gigabytes);

  const before = { cpu_ms: childrenCpu_ms(), at_ms: performance.now() };
  await folkmoot(setup.root, loaded, 'backup', backup, PASSPHRASE);
  note('full backup, CPU seconds a GB', (childrenCpu_ms() - before.cpu_ms) / 1_000 / gigabytes);
  note('full backup, seconds a GB', (performance.now() - before.at_ms) / 1_000 / gigabytes);
  note('backup / files', diskOf_bytes(backup) / 1e9 / gigabytes);
  await checkSample(data, loaded, count);
  await loaded.stop();

  cpSync(setup.folder, copy, { recursive: true });
  await giveToNewNode(trial, await FolkmootCluster.reopen(setup, loaded.addresses), 'missing replica');
  renameSync(copy, setup.folder);
  await giveToNewNode(trial, await FolkmootCluster.reopen(setup, loaded.addresses), 'rebalancing');
  await restore(trial, backup, gigabytes);
  remove(backup);
}

async function giveToNewNode(
  { setup, data, count, note }: Trial,
  cluster: FolkmootCluster,
  way: 'missing replica' | 'rebalancing',
): Promise<void> {
  // With one replica no tablet lacks any, so the new node gets only what evens the cluster out.
  if (way === 'rebalancing') await folkmoot(setup.root, cluster, 'replication-factor', '1');
  const readers = await Promise.all(Array.from({ length: flags.number('readers') }, () => data.openReader(cluster)));
  const bytes = filesBytes(cluster);
  const joining = await measureJoining(cluster, readers, count, way === 'rebalancing' ? REBALANCED_SHARE_MIN : 1);
  const gigabytes = (joining.share * bytes) / 1e9;
  note(`${way}, GB given`, gigabytes);
  note(`${way}, seconds of copying a GB`, joining.copying_s / gigabytes);
  note(`${way}, seconds a GB with the pauses between copies`, joining.firstToLast_s / gigabytes);
  note(`${way}, 99th percentile before, ms`, joining.p99Before_ms);
  note(`${way}, 99th percentile meanwhile / before`, joining.p99Meanwhile_ms / joining.p99Before_ms);
  note(`${way}, reads a second meanwhile / before`, joining.rateRatio);
  note(`${way}, share of time that the sender's thread worked before`, joining.utilization);
  note(`${way}, failed reads`, joining.errors);
  // So that the answers come from the new replicas.
  if (way === 'missing replica') await folkmoot(setup.root, cluster, 'drain', 'node-1');
  await checkSample(data, cluster, count);
  await cluster.kill();
  remove(setup.folder);
}

async function restore({ setup, data, count, note }: Trial, backup: string, gigabytes: number): Promise<void> {
  const cluster = await FolkmootCluster.create(setup);
  const before = { cpu_ms: childrenCpu_ms(), at_ms: performance.now() };
  await folkmoot(setup.root, cluster, 'restore', backup, PASSPHRASE, `--scratch=${join(folder, 'scratch')}`);
  const seconds = (performance.now() - before.at_ms) / 1_000;
  const cpu_ms = (await untilAtRest(cluster, () => filesBytes(cluster))) - before.cpu_ms;
  note('whole restore, CPU seconds a GB', cpu_ms / 1_000 / gigabytes);
  note('whole restore, seconds a GB until the command ends', seconds / gigabytes);
  note('restored files / files', filesBytes(cluster) / 1e9 / gigabytes);
  await checkSample(data, cluster, count);
  await cluster.kill();
  remove(setup.folder);
}

const commit = flags.text('commit');
const builds = new Map([['working tree', ROOT]]);
if (commit !== 'none') builds.set(commit, buildCommit(ROOT, commit, folder));
const machine = describeMachine(ROOT, folder);
const figures = new Map<string, number[][]>();
for (const [name, data] of Object.entries(DATA_SETS)) {
  if (flags.words.length > 0 && !flags.words.includes(name)) continue;
  for (const [side, root] of builds) {
    const note = (what: string, figure: number): void => {
      const title = `${name}: ${what}`;
      figures.set(title, [...(figures.get(title) ?? []), [figure]]);
      console.log(`${side}, ${title}: ${figure.toPrecision(3)}`);
    };
    // Other benchmarks choose the number of tablets, and 0 is the default. The wait before moves begin is in no figure.
    const nodeFlags = ['--tablets=0', '--balance-after-ms=1000'];
    const setup = { root, folder: join(folder, 'nodes'), nodeCount: 1, spareCount: 1, flags: nodeFlags };
    await measure({ setup, data, count: countOf(data, flags.number('megabytes') * 1e6), note });
  }
}
reportComparison({
  machine,
  settings: { megabytes: flags.number('megabytes'), readers: flags.number('readers') },
  sides: [...builds.keys()],
  rows: [...figures].map(([title, rounds]) => ({ name: title, title, rounds })),
});
process.exit();
