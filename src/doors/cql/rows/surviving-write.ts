/**
 * Parts of a batch that has begun happen although the schema has changed since then: what was written to tables and columns that are gone is
 * left out, as if it had been written before they went.
 */
import type { Column, Table } from '../schema/model.ts';
import { Native } from '../types/data-type.ts';
import { decodeCommand, type TableSource } from './command-codec.ts';
import type { RowChange, RowCommand, RowMutation, RowWrite } from './commands.ts';

const GONE: Column = { id: -1, name: '', type: Native.blob, kind: 'regular', position: 0, isDescending: false };

class ColumnsThenAndNow extends Map<number, Column> {
  override get(id: number): Column {
    return super.get(id) ?? GONE;
  }
}

/** A write or a part of a batch. Throws `CodecError` for bytes that are neither. */
export function decodeSurviving(bytes: Buffer, tables: TableSource): RowCommand {
  const command = decodeCommand(bytes, {
    tableOfSpace: (space) => {
      const byId = new ColumnsThenAndNow(tables.tableOfSpace(space)?.byId);
      return { space, byId, partitionKey: [], clustering: [] } as unknown as Table;
    },
  });
  if (command.kind === 'write') return surviving(command, tables);
  return command.kind === 'part' ? { ...command, write: surviving(command.write, tables) } : command;
}

function surviving(write: RowWrite, tables: TableSource): RowWrite {
  const left: RowMutation[] = [];
  for (const { table, partition, changes } of write.mutations) {
    const now = tables.tableOfSpace(table.space);
    if (now !== undefined) left.push({ table: now, partition, changes: changes.map(withoutGone) });
  }
  return { ...write, mutations: left };
}

function withoutGone(change: RowChange): RowChange {
  if (change.kind !== 'upsert') return change;
  const { columns, values, collections } = change;
  return {
    ...change,
    columns: columns.filter((column) => column !== GONE),
    values: values.filter((_value, i) => columns[i] !== GONE),
    collections: collections.filter(({ column }) => column !== GONE),
  };
}
