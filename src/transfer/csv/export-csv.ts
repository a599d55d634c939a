/** Writes a table as a file for cqlsh's COPY FROM. */
import { writeFile } from 'node:fs/promises';
import { counted } from '../../base/count.ts';
import { Consistency } from '../../doors/cql/protocol/messages.ts';
import type { Cell } from '../../doors/cql/types/composite.ts';
import { requireClearValues } from '../cassandra/clear-values.ts';
import type { RawPage } from '../cassandra/raw-connection.ts';
import type { CqlServer } from '../cassandra/server.ts';
import { writeWhole } from '../whole-file.ts';
import { type CsvTable, identifier, withTable } from './csv-table.ts';
import { fieldOf } from './fields.ts';
import { recordText } from './records.ts';

const PAGE_ROWS = 1_000;

export async function exportCsv(server: CqlServer, path: string, print: (line: string) => void): Promise<void> {
  let written = 0;
  async function* pages({ name, columns, hasHeader }: CsvTable): AsyncGenerator<string> {
    const names = columns.map((column) => column.name);
    if (hasHeader) yield recordText(names);
    const select = `SELECT ${names.map(identifier).join(', ')} FROM ${name}`;
    let from: Cell = null;
    do {
      const { rows, next }: RawPage = await server.run((link) =>
        link.page(select, Consistency.QUORUM, PAGE_ROWS, from),
      );
      yield rows.map((row) => recordText(columns.map(({ type }, at) => fieldOf(type, row[at] ?? null)))).join('');
      written += rows.length;
      from = next;
    } while (from !== null);
  }
  await withTable(server, async (table) => {
    const [keyspace = '', ...names] = server.path;
    await requireClearValues(server, keyspace, names, print);
    await writeWhole(path, (file) => writeFile(file, pages(table), { flush: true }));
  });
  print(`${server.path.join('.')}: ${counted(written, 'row')} written to ${path}`);
}
