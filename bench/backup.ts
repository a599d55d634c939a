/**
 * Speed, size and cost of backups: `npm run bench -- backup`. Three nodes, the clients and the command share this machine, and
 * the target is an encrypted folder.
 */
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type Cluster, type ClusterNode, createCluster } from 'folkmoot/testing';
import { connectDoors, perSecond, VALUE_BYTES, type Writes } from './load/three-doors.ts';
import { makeWorkFolder } from './measure/machine.ts';
import { Flags } from './options.ts';
import { endServersWithThisProcess } from './servers/child.ts';
import { spreadOf, sum } from './statistics.ts';

const flags = Flags.parse('Measures backup and restore of all three doors.', {
  rows: { default: '100000', help: 'values behind each door' },
  rounds: { default: '5', help: 'measurements with a backup, each between two without' },
  seconds: { default: '10', help: 'how long one lasts; a seal comes every 10' },
});
const ROWS = flags.number('rows');
const SEALS = 100;
const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = makeWorkFolder(root, undefined);
const target = join(folder, 'quiet');
const busyTarget = join(folder, 'busy');
const ending = new AbortController();
endServersWithThisProcess(cleanUp);

type Command = ReturnType<typeof command>;

const row = (name: string, figure: string) => process.stdout.write(`| ${name} | ${figure} |\n`);

function command({ nodes: [node] }: Cluster, ...words: string[]) {
  const list = [
    join(root, 'bin/folkmoot.js'),
    ...words,
    `--host=${node?.host}:${node?.ports.admin}`,
    '--passphrase=bench',
  ];
  const child = spawn(process.execPath, list, { stdio: ['ignore', 'pipe', 'inherit'], signal: ending.signal });
  const began_ms = performance.now();
  let output = '';
  child.stdout.on('data', (text) => (output += text));
  const ended = once(child, 'close').then(([code]) => {
    if (code !== 0) throw new Error(`folkmoot ${words[0]} failed: ${output}`);
    return { output, seconds: (performance.now() - began_ms) / 1_000 };
  });
  const seals = () => [...output.matchAll(/(\S+), writes held for ([\d.]+) ms/g)];
  const sealed = async (count: number) => {
    while (seals().length < count) await Promise.race([sleep(100), ended.then(endedEarly)]);
    return seals().map(([, chain = '', ms]) => ({ chain, pause_ms: Number(ms) }));
  };
  return { child, ended, sealed };
}

function endedEarly(): never {
  throw new Error('the backup has ended before it had made all restore points');
}

/** Writes a second at each door, while all are under load. */
function rates(writes: Writes, end: Promise<unknown> = sleep(flags.number('seconds') * 1_000)): Promise<number[]> {
  return Promise.all(Object.values(writes).map((write) => perSecond(write, ROWS, end)));
}

function range(values: readonly number[], digits: number): string {
  const { median, min, max } = spreadOf(values);
  return `${median.toFixed(digits)} (${min.toFixed(digits)} to ${max.toFixed(digits)})`;
}

/** Each measurement is divided by the mean of its neighbours without a backup, since a machine's speed drifts. */
async function measureCost(what: string, writes: Writes, withBackup: () => Promise<number[]>): Promise<void> {
  const without = [await rates(writes)];
  const during: number[][] = [];
  for (let round = 0; round < flags.number('rounds'); round++) {
    during.push(await withBackup());
    without.push(await rates(writes));
  }
  for (const [door, name] of Object.keys(writes).entries()) {
    const base = without.map((each) => each[door] as number);
    const ratios = during.map((each, round) => (2 * (each[door] as number)) / sum(base.slice(round, round + 2)));
    row(`${name}, ${what}`, `${range(ratios, 2)} of ${range(base, 0)} a second`);
  }
}

async function following<T>(cluster: Cluster, words: string[], work: (backup: Command) => Promise<T>): Promise<T> {
  // The cluster remembers each target, and would not go on in one that has been emptied.
  const newTarget = join(folder, `follow-${randomUUID()}`);
  const backup = command(cluster, 'backup', newTarget, '--follow', ...words);
  const [full] = await backup.sealed(2);
  const result = await work(backup);
  backup.child.kill();
  await backup.ended;
  await releaseLog(cluster, full?.chain ?? '');
  rmSync(newTarget, { recursive: true });
  return result;
}

/** Nodes keep the log for a command that may come back, which would weigh on the measurement without one. */
async function releaseLog(cluster: Cluster, chain: string): Promise<void> {
  const { host, ports } = cluster.nodes[0] as ClusterNode;
  const { clusterId } = await cluster.status();
  const json = JSON.stringify({ clusterId, args: { [`${chain} read`]: [], [`${chain} stored`]: [] } });
  const body = Buffer.from(`    ${json}`);
  body.writeUInt32BE(json.length);
  const reply = await fetch(`http://${host}:${ports.admin}/api/backup/keep`, { method: 'POST', body });
  if (!reply.ok) throw new Error(await reply.text());
}

async function measureUnderLoad(cluster: Cluster, writes: Writes): Promise<void> {
  // Warms up.
  await rates(writes);
  await measureCost('with `--follow`', writes, () => following(cluster, [], () => rates(writes)));
  await following(cluster, ['--seal-every-ms=100'], async ({ sealed }) => {
    const seals = sealed(2 + SEALS);
    await rates(writes, seals);
    const pauses = (await seals).slice(-SEALS).map(({ pause_ms }) => pause_ms);
    row(
      'Pause at a restore point',
      `${range(pauses, 1)} ms; ${pauses.filter((ms) => ms < 20).length} of ${SEALS} below 20`,
    );
  });
  const seconds: number[] = [];
  await measureCost('during a full backup', writes, () => {
    const { ended } = command(cluster, 'backup', busyTarget);
    return rates(
      writes,
      ended.then((full) => seconds.push(full.seconds)),
    );
  });
  row('That full backup', `${range(seconds, 0)} s`);
}

async function withCluster(work: (cluster: Cluster) => Promise<void>): Promise<void> {
  const cluster = await createCluster({ startTimeout_ms: 120_000, options: { postgres: 'on' } });
  await work(cluster).finally(() => cluster.close());
}

const values_mb = (3 * ROWS * VALUE_BYTES) / 1e6;
const speed = ({ seconds }: { seconds: number }): string =>
  `${seconds.toFixed(1)} s, ${(values_mb / seconds).toFixed(0)} MB of values a second`;
try {
  process.stdout.write('| what | measured |\n|---|---|\n');
  await withCluster(async (cluster) => {
    const { writes, fill, close } = connectDoors(cluster.nodes[0] as ClusterNode);
    await fill(0, ROWS);
    row('Full backup of an idle cluster', speed(await command(cluster, 'backup', target).ended));
    const { backups } = JSON.parse((await command(cluster, 'backup', 'list', target, '--json').ended).output);
    row('Its size', `${(backups[0].stored_bytes / 1e6).toFixed(0)} MB for ${values_mb.toFixed(0)} MB of values`);
    await measureUnderLoad(cluster, writes).finally(close);
  });
  await withCluster(async (cluster) => void row('Restore', speed(await command(cluster, 'restore', target).ended)));
} finally {
  cleanUp();
}

function cleanUp(): void {
  ending.abort();
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
