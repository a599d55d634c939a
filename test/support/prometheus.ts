/** A real Prometheus that scrapes the nodes of a cluster as the job `db`. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Cluster } from 'folkmoot/testing';
import { until } from './command.ts';
import { freePorts } from './ports.ts';
import { works } from './probes.ts';
import { Program } from './programs.ts';

export const hasPrometheus = works('prometheus', '--version');

export interface Prometheus {
  /** The number of series in the result. */
  count(expression: string): Promise<number>;
  /** Those whose condition holds now, for however short a time. */
  alerts(): Promise<string[]>;
  stop(): Promise<void>;
}

export async function startPrometheus(cluster: Cluster, rules: string): Promise<Prometheus> {
  const folder = await mkdtemp(join(tmpdir(), 'folkmoot-prometheus-'));
  const targets = cluster.nodes.map(({ host, ports }) => `${host}:${ports.admin}`);
  const configuration = {
    global: { scrape_interval: '1s', evaluation_interval: '1s' },
    rule_files: [rules],
    scrape_configs: [
      {
        job_name: 'db',
        static_configs: [{ targets }],
        ...(cluster.ca && { scheme: 'https', tls_config: { ca_file: cluster.ca } }),
      },
    ],
  };
  await writeFile(join(folder, 'config.yml'), JSON.stringify(configuration));
  const address = `127.0.0.1:${(await freePorts()).admin}`;
  const server = new Program('prometheus', [
    `--config.file=${folder}/config.yml`,
    `--storage.tsdb.path=${folder}/data`,
    `--web.listen-address=${address}`,
  ]);
  await until(
    'Prometheus',
    () =>
      fetch(`http://${address}/-/ready`).then(
        ({ ok }) => ok,
        () => false,
      ),
    60_000,
  );
  const ask = async <Data>(path: string): Promise<Data> => {
    const { data, error } = (await (await fetch(`http://${address}/api/v1/${path}`)).json()) as {
      data: Data;
      error?: string;
    };
    if (error !== undefined) throw new Error(error);
    return data;
  };
  return {
    count: async (expression) =>
      (await ask<{ result: unknown[] }>(`query?query=${encodeURIComponent(expression)}`)).result.length,
    alerts: async () =>
      (await ask<{ alerts: { labels: { alertname: string } }[] }>('alerts')).alerts.map(
        ({ labels }) => labels.alertname,
      ),
    async stop() {
      server.process.kill('SIGKILL');
      await server.ended;
      await rm(folder, { recursive: true });
    },
  };
}
