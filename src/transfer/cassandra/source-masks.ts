/** The column masks of a keyspace, from the table that Cassandra has for them since 5.0. */
import { ErrorCode } from '../../doors/cql/errors.ts';
import { quoteName, quoteString } from '../../doors/cql/language/print-expression.ts';
import { Refusal } from './raw-connection.ts';
import type { CqlServer } from './server.ts';

export interface SourceMask {
  readonly table: string;
  readonly column: string;
  /** What follows MASKED WITH. */
  readonly call: string;
}

interface MaskRow {
  table_name: string;
  column_name: string;
  function_keyspace: string;
  function_name: string;
  function_argument_types: string[] | null;
  function_argument_values: string[];
  function_argument_nulls: boolean[];
}

export async function readMasks(source: CqlServer, keyspace: string): Promise<SourceMask[]> {
  try {
    const rows = await source.json<MaskRow>(
      `* FROM system_schema.column_masks WHERE keyspace_name = ${quoteString(keyspace)}`,
    );
    return rows.map((row) => ({ table: row.table_name, column: row.column_name, call: callOf(row) }));
  } catch (error) {
    // Older servers have no such table.
    if (error instanceof Refusal && error.code === ErrorCode.invalid) return [];
    throw error;
  }
}

function callOf(row: MaskRow): string {
  const args = (row.function_argument_types ?? []).map((type, at) => {
    const text = row.function_argument_values[at] ?? '';
    if (row.function_argument_nulls[at]) return 'null';
    if (type === 'blob') return `0x${text}`;
    return /^(ascii|text|inet|date|time|timestamp)$/.test(type) ? quoteString(text) : text;
  });
  return `${quoteName(row.function_keyspace)}.${quoteName(row.function_name)}(${args.join(', ')})`;
}
