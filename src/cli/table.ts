/** Columns of text for people. */
import { printable } from '../base/printable.ts';

export interface Column {
  readonly title: string;
  readonly align: 'left' | 'right';
}

/** Lines with columns as wide as their widest cell, two spaces apart. */
export function table(columns: readonly Column[], cells: readonly (readonly string[])[]): string[] {
  // Before they are measured, since an escape is longer than its character.
  const rows = cells.map((row) => row.map(printable));
  const widths = columns.map((column, index) =>
    Math.max(column.title.length, ...rows.map((row) => (row[index] ?? '').length)),
  );
  const line = (row: readonly string[]): string =>
    columns
      .map((column, index) => {
        const width = widths[index] ?? 0;
        const cell = row[index] ?? '';
        return column.align === 'left' ? cell.padEnd(width) : cell.padStart(width);
      })
      .join('  ')
      .trimEnd();
  return [line(columns.map((column) => column.title)), ...rows.map(line)];
}

export function left(title: string): Column {
  return { title, align: 'left' };
}

export function right(title: string): Column {
  return { title, align: 'right' };
}
