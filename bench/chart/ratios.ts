/** The rows of the chart, from the files of the benchmarks. Each is a ratio of rates: above 1, Folkmoot does more. */

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Comparison } from '../comparison.ts';
import type { CqlResults } from '../cql/results.ts';
import type { Machine } from '../measure/machine.ts';
import type { Results } from '../results.ts';
import type { SavedRow } from '../speed/report.ts';
import { PEER, type PostgresResults, type Series } from '../sql/report.ts';
import { ratiosOf, spreadOf } from '../statistics.ts';
import type { Group, Row } from './svg.ts';

const rates = (rounds: readonly { opsPerSecond: number }[] = []): number[] => rounds.map((each) => each.opsPerSecond);

function row(title: string, ours: readonly number[] = [], theirs: readonly number[] = []): Row {
  // A round too short for one operation has no place on a logarithmic scale.
  return { title, ratio: spreadOf(ratiosOf(ours, theirs).filter((ratio) => Number.isFinite(Math.log(ratio)))) };
}

function redisRows({ points }: Results): Row[] {
  return points.map(({ point, rounds }) =>
    row(
      point.title.replace(/(?<=, )\d+(?=$|, )/, (count) => `${count} ${count === '1' ? 'client' : 'clients'}`),
      rates(rounds.folkmoot),
      rates(rounds.redis),
    ),
  );
}

function sustainedRows({ rows, settings }: Comparison): Row[] {
  return rows.flatMap(({ name, rounds: [ours, theirs] }) => {
    // Of times, so the other way round.
    if (name === 'load_s') return [row('loading a million keys', theirs, ours)];
    return name === 'rate' ? [row(`overwriting them for ${settings['seconds']} s`, ours, theirs)] : [];
  });
}

function manyKeysRows({ rows, sides }: Comparison): Row[] {
  const redis = sides.findIndex((side) => side.startsWith('Redis'));
  const titles = { 'get-p1': 'GET', 'get-p16': 'GET, pipeline 16', load: 'loading', rate: 'overwriting' };
  return Object.entries(titles).map(([name, title]) => {
    const rounds = rows.find((each) => each.name === name)?.rounds;
    return row(rounds?.[0]?.length === 1 ? `${title} (one round)` : title, rounds?.[0], rounds?.[redis]);
  });
}

function etcdRows({ rows }: Comparison): Row[] {
  return rows.filter(({ name }) => name.startsWith('rate')).map(({ title, rounds }) => row(title, ...rounds));
}

/** Writes on one node skip replication, so their ratios say nothing about a cluster. */
function cqlReads({ rounds: { folkmoot, cassandra } }: CqlResults): Row[] {
  return [
    row('SELECT of one row', rates(folkmoot.select), rates(cassandra.select)),
    row('SELECT of one row by an index', rates(folkmoot.lookup), rates(cassandra.lookup)),
    row('SELECT of 100 rows', rates(folkmoot.scan), rates(cassandra.scan)),
  ];
}

function postgresRows({ tables }: PostgresResults): Row[] {
  const ratesOf = ({ rounds }: Series): number[] => rounds.map(({ rate }) => rate);
  return tables.flatMap(({ title, series: [peer, ...builds] }) => {
    const ours = builds.filter((each) => !each.title.endsWith('other build'));
    return peer?.title === PEER
      ? ours.map((each) => row(ours.length > 1 ? `${title}, ${each.title}` : title, ratesOf(each), ratesOf(peer)))
      : [];
  });
}

const isOverRedis = ({ over }: { over: string }): boolean => over.startsWith('Redis');

function speedGroups(file: string): Group[] {
  const saved = existsSync(file) ? (JSON.parse(readFileSync(file, 'utf8')) as { rows: SavedRow[] }).rows : [];
  const equal = saved.filter(
    ({ title, series: [tree] }) => !title.includes('without WAIT') && tree?.ratios.some(isOverRedis),
  );
  const rows = equal.flatMap(({ title, series: [tree] }) =>
    (tree?.ratios ?? []).filter(isOverRedis).map(({ rounds }) => ({ title, ratio: spreadOf(rounds) })),
  );
  return rows.length === 0
    ? []
    : [{ title: 'Redis door / Redis Cluster', machines: equal.map(({ machine }) => machine), rows }];
}

export function readGroups(folder: string): Group[] {
  const group = <T extends { machine: Machine }>(name: string, title: string, of: (results: T) => Row[]): Group[] => {
    const file = join(folder, `${name}.json`);
    if (!existsSync(file)) return [];
    const results = JSON.parse(readFileSync(file, 'utf8')) as T;
    const rows = of(results).filter(({ ratio }) => ratio.count > 0);
    return rows.length === 0 ? [] : [{ title, machines: [results.machine], rows }];
  };
  return [
    ...speedGroups(join(folder, 'speed.json')),
    ...group('store-overwrites', 'The same with ten million keys', manyKeysRows),
    ...group('redis', 'Redis door / Redis with WAIT', redisRows),
    ...group('sustained-1000000', 'Redis door / one Redis primary', sustainedRows),
    ...group('redis-types', 'The same in short turns, which flatter writes', redisRows),
    ...group('etcd', 'Redis door / etcd', etcdRows),
    ...group('cql-1', 'CQL reads / Cassandra, one node each', cqlReads),
    ...group('postgres', 'PostgreSQL door / PgBouncer', postgresRows),
  ];
}
