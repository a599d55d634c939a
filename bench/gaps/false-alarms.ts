/** Full load at every door of a healthy cluster: no leader and no primary should change. */
import { setTimeout as sleep } from 'node:timers/promises';
import { startFolkmoot } from './folkmoot.ts';
import { Writers } from './writers.ts';

const CLIENTS_PER_DOOR = 16;

export async function countFalseAlarms(seconds: number, hasPostgres: boolean): Promise<string> {
  const { cluster, doors, close } = await startFolkmoot(undefined, hasPostgres);
  const before = await cluster.status();
  const loads = [...doors].map(([door, writer]) => ({ door, writers: new Writers(writer, CLIENTS_PER_DOOR, 0) }));
  try {
    await sleep(seconds * 1_000);
    const after = await cluster.status();
    const elections = after.tablets.reduce(
      (sum, { term }, at) => sum + (term ?? 0) - (before.tablets[at]?.term ?? 0),
      0,
    );
    const primaries = (after.postgres?.epoch ?? 0) - (before.postgres?.epoch ?? 0);
    const lines = loads.map(({ door, writers }) => {
      const [rate, wait_ms] = [writers.rate(seconds * 1_000), writers.takeLongestWait_ms()].map(Math.round);
      return `${door}: ${rate} writes a second, longest wait ${wait_ms} ms`;
    });
    const logs = elections + primaries === 0 ? [] : cluster.nodes.map((node) => `${node.name}:\n${node.logTail(40)}`);
    return [...logs, ...lines, `${seconds} s: ${elections} elections of tablets, ${primaries} of PostgreSQL`].join(
      '\n',
    );
  } finally {
    for (const { writers } of loads) writers.stop();
    await close();
  }
}
