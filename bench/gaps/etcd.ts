/** Three members of etcd with default timings and pre-vote, written to through its HTTP gateway. The victim is the leader. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { NodeAddress } from '#built/node/launch/addresses';
import { ServerProcess } from '../servers/child.ts';
import type { Subject, Writer } from './subject.ts';

/** A write that was forwarded to a lost leader is answered only after 7 s, so the client gives up first. */
const TIMEOUT_MS = 200;
const START_TIMEOUT_MS = 30_000;

interface Status {
  readonly header: { readonly member_id: string };
  readonly leader?: string;
}

export async function startEtcd(program: string, addresses: readonly NodeAddress[]): Promise<Subject> {
  const folder = mkdtempSync(join(tmpdir(), 'folkmoot-bench-etcd-'));
  const members = addresses.map(({ host }) => `${host}=http://${host}:2380`).join(',');
  const servers = addresses.map(({ host, launcher = [] }) => {
    const [command = program, ...args] = [...launcher, program];
    const flags = [
      ...[`--name=${host}`, `--data-dir=${join(folder, host)}`, `--initial-cluster=${members}`, '--pre-vote'],
      ...['listen-peer', 'initial-advertise-peer'].map((kind) => `--${kind}-urls=http://${host}:2380`),
      ...['listen-client', 'advertise-client'].map((kind) => `--${kind}-urls=http://${host}:2379`),
    ];
    return new ServerProcess(command, [...args, ...flags]);
  });
  const hosts = addresses.map(({ host }) => host);
  const { place, id } = await findLeader(hosts);
  const victim = servers[place] as ServerProcess;
  const [healthy, peerHost] = hosts.filter((_, index) => index !== place) as [string, string];
  const writer = (): Writer => ({
    write: (key, value) => post(healthy, 'kv/put', { key: btoa(key), value: btoa(value) }),
    close: () => undefined,
  });
  return {
    doors: new Map([['etcd', writer]]),
    victimHost: hosts[place] as string,
    peerHost,
    victimLeads: async () => ((await statusOf(healthy))?.leader ?? id) === id,
    kill: () => victim.kill(),
    pause: () => void victim.child.kill('SIGSTOP'),
    close: async () => {
      await Promise.all(servers.map((server) => server.kill()));
      rmSync(folder, { recursive: true });
    },
  };
}

async function findLeader(hosts: readonly string[]): Promise<{ place: number; id: string }> {
  for (const end_ms = performance.now() + START_TIMEOUT_MS; performance.now() < end_ms; await sleep(100)) {
    const all = await Promise.all(hosts.map(statusOf));
    const id = all[0]?.leader;
    if (id === undefined || all.some((status) => status?.leader !== id)) continue;
    return { place: all.findIndex((status) => status?.header.member_id === id), id };
  }
  throw new Error(`etcd has no leader after ${START_TIMEOUT_MS} ms`);
}

function statusOf(host: string): Promise<Status | undefined> {
  return (post(host, 'maintenance/status', {}) as Promise<Status>).catch(() => undefined);
}

async function post(host: string, path: string, body: object): Promise<unknown> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  const reply = await fetch(`http://${host}:2379/v3/${path}`, { method: 'POST', body: JSON.stringify(body), signal });
  const answer: unknown = await reply.json();
  if (!reply.ok) throw new Error(JSON.stringify(answer));
  return answer;
}
