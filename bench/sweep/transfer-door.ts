/** `folkmoot import` and `folkmoot export` with files, against one node with default options. A turn is one run of the command. */
import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { CqlSession } from '../cql/session.ts';
import type { Endpoint } from '../load/client.ts';
import { endedChildrenCpu_ms, exactCpuOf_us } from '../measure/processes.ts';
import { ONE_NODE, startTree } from '../speed/subjects.ts';
import { CSV_COLUMNS, mixedKey, stringKey, writeCsvFile, writeRdbFile } from '../transfer/files.ts';
import { runCommand } from '../transfer/nodes.ts';
import type { Case, Door, Side } from './door.ts';
import { PipelineClient } from './redis-client.ts';
import { counted } from './values.ts';

/** With so few, the start of the command is most of the cost. */
const SMALL_COUNT = 1_000;

interface TransferSide extends Side {
  readonly root: string;
  readonly redis: Endpoint;
  readonly cql: Endpoint;
}

interface Format {
  readonly extension: string;
  urlOf(side: TransferSide): string;
  /** Leaves an empty place for an import. */
  clear(side: TransferSide): Promise<void>;
}

const RDB: Format = {
  extension: 'rdb',
  urlOf: ({ redis }) => `redis://${redis.host}:${redis.port}`,
  async clear({ redis }) {
    const client = new PipelineClient(redis);
    await client.send([['FLUSHALL']]).finally(() => client.close());
  },
};

const CSV: Format = {
  extension: 'csv',
  urlOf: ({ cql }) => `cassandra://${cql.host}:${cql.port}/bench/file`,
  async clear({ cql }) {
    const session = await CqlSession.open([cql], 1);
    await session.query(`CREATE TABLE IF NOT EXISTS file (${CSV_COLUMNS})`);
    await session.query('TRUNCATE file');
    session.close();
  },
};

interface Content {
  readonly name: string;
  readonly format: Format;
  write(path: string, count: number): Promise<void>;
}

const CONTENTS: readonly Content[] = [
  { name: 'strings', format: RDB, write: (path, count) => writeRdbFile(path, count, stringKey) },
  { name: 'mixed keys', format: RDB, write: (path, count) => writeRdbFile(path, count, mixedKey) },
  { name: 'rows', format: CSV, write: async (path, count) => writeCsvFile(path, count) },
];

/** The µs for each of `count` keys or rows, in the door's measures. */
async function timed(side: TransferSide, count: number, ...words: string[]): Promise<number[]> {
  const used_us = (): [command: number, node: number] => [
    endedChildrenCpu_ms() * 1_000,
    exactCpuOf_us(side.pids[0] as number),
  ];
  const before = used_us();
  await runCommand(side.root, ...words);
  const after = used_us();
  const [command_us, node_us] = [after[0] - before[0], after[1] - before[1]];
  return [(command_us + node_us) / count, command_us / count];
}

function casesOf({ name, format, write }: Content, count: number, folder: string): Case<TransferSide>[] {
  const path = join(folder, `${name} ${count}.${format.extension}`);
  const exported = join(folder, `exported.${format.extension}`);
  let written: Promise<void> | undefined;
  const file = (): Promise<void> => {
    mkdirSync(folder, { recursive: true });
    written ??= write(path, count);
    return written;
  };
  const load = async (side: TransferSide): Promise<number[]> => {
    await format.clear(side);
    return timed(side, count, 'import', path, `--to=${format.urlOf(side)}`);
  };
  const save = (side: TransferSide): Promise<number[]> => {
    rmSync(exported, { force: true });
    return timed(side, count, 'export', exported, `--from=${format.urlOf(side)}`);
  };
  const nameOf = (verb: string): string => `${format.extension.toUpperCase()} ${verb} of ${counted(count)} ${name}`;
  const close = (): void => undefined;
  return [
    { name: nameOf('import'), isWrite: true, needs: [file], open: async (side) => ({ turn: () => load(side), close }) },
    {
      name: nameOf('export'),
      isWrite: false,
      needs: [file],
      async open(side) {
        await load(side);
        await side.untilQuiet();
        return { turn: () => save(side), close };
      },
    },
  ];
}

/** `folder`: for the files. */
export function transferDoor(largeCount: number, folder: string): Door<TransferSide> {
  const counts = [...new Set([SMALL_COUNT, largeCount])];
  return {
    measures: ['The command and the node', 'The command alone'],
    cases: CONTENTS.flatMap((content) => counts.flatMap((count) => casesOf(content, count, folder))),
    async start({ name, root, profiles }, nodeFolder) {
      const { singleNodes, cql, pids, profiler, untilQuiet, kill } = await startTree(
        root,
        nodeFolder,
        profiles,
        ONE_NODE,
      );
      const [redis, cqlNode] = [singleNodes[0] as Endpoint, cql?.nodes[0] as Endpoint];
      return { name, root, redis, cql: cqlNode, pids, profiler, untilQuiet, stop: kill };
    },
    startPeer: async () => undefined,
  };
}
