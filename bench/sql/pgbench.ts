/** One run of pgbench, and what it cost. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { checkSuite } from '../load/dial.ts';
import { cpuOf_ms, familyCpuOf_ms, mainThreadCpuOf_ms } from '../measure/processes.ts';
import { type Address, postgresProgram, type Way } from '../servers/postgres.ts';
import { sum } from '../statistics.ts';

const execute = promisify(execFile);

export interface Load {
  readonly args: readonly string[];
  readonly clients: number;
  readonly database?: string;
  /** Commits a second that one more client makes meanwhile. */
  readonly writes?: number;
}

/** CPU is for one transaction. */
export interface Sample {
  readonly rate: number;
  readonly proxies_us: number;
  readonly servers_us: number;
  /** Of the main thread of the proxy beside the primary. */
  readonly primaryThread_us: number;
}

export async function runClient(
  program: string,
  { host, port, ca }: Address,
  args: readonly string[],
): Promise<string> {
  const env = { ...process.env, PGHOST: host, PGPORT: String(port), PGUSER: 'postgres', PGPASSWORD: 'postgres' };
  const tls = ca === undefined ? {} : { PGSSLMODE: 'verify-ca', PGSSLROOTCERT: ca };
  return (await execute(postgresProgram(program), args, { env: { ...env, ...tls } })).stdout;
}

/** Throws unless PostgreSQL's clients get the version and the suite of all other rows there. */
export async function checkTls(address: Address): Promise<void> {
  const text = await runClient('psql', address, ['-X', '-c', '\\conninfo']);
  checkSuite(/TLSv[\d.]+/.exec(text)?.[0], /TLS_\w+/.exec(text)?.[0]);
}

/** The clients are divided among the way's addresses. */
export async function measure(way: Way, load: Load, seconds: number): Promise<Sample> {
  const { addresses, proxies, servers } = way;
  const cpu_ms = (): number[] => [
    sum(proxies.map(cpuOf_ms)),
    sum(servers.map(familyCpuOf_ms)),
    sum(proxies.slice(0, 1).map(mainThreadCpuOf_ms)),
  ];
  const common = ['-n', '-T', String(seconds), load.database ?? 'plain'];
  const before = cpu_ms();
  const runs = addresses.map((address, at) => {
    const clients = Math.ceil((load.clients - at) / addresses.length);
    return runClient('pgbench', address, [...load.args, '-c', String(clients), ...common]);
  });
  const writes = load.writes && runClient('pgbench', way.writer, ['-N', '-R', String(load.writes), ...common]);
  const [outputs] = await Promise.all([Promise.all(runs), writes]);
  const total = (pattern: RegExp): number => sum(outputs.map((output) => Number(pattern.exec(output)?.[1])));
  const [proxies_us = 0, servers_us = 0, primaryThread_us = 0] = cpu_ms().map(
    (now_ms, at) => ((now_ms - (before[at] ?? 0)) * 1_000) / total(/actually processed: (\d+)/),
  );
  return { rate: total(/tps = ([\d.]+)/), proxies_us, servers_us, primaryThread_us };
}
