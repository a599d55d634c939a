/** The button that saves the loaded rows of a table as a file. */
import type { Cell } from '../../../src/admin/console-api.ts';
import { counted } from '../../format.ts';
import { useTask } from '../../hooks.ts';
import { Problem } from '../../parts/basics.tsx';
import { holdsNumbers } from './column-kind.ts';
import { csvFileName, csvText, withoutCqlQuotes } from './csv.ts';
import { pieceOf } from './queries.ts';
import type { Sheet } from './sheet.ts';

/** The browser reads the file only after the click has returned. */
const KEPT_MS = 60_000;

interface SaveCsvProps {
  readonly name: string;
  readonly sheet: Sheet;
  readonly isPartial: boolean;
  readonly decode?: (sent: string) => string;
}

export function SaveCsv({ name, sheet, isPartial, decode = String }: SaveCsvProps) {
  const { run, isBusy, error } = useTask();
  const save = async (): Promise<void> => {
    const rows: (string | null)[][] = [];
    // One after the other: a node runs only a few queries of a user at a time.
    for (const row of sheet.rows) {
      const texts: (string | null)[] = [];
      for (const [at, cell] of row.entries()) {
        texts.push(cell === null ? null : withoutCqlQuotes(decode(await wholeOf(cell)), sheet.types?.[at]));
      }
      rows.push(texts);
    }
    const text = csvText(sheet.columns.map(decode), rows, (column) => holdsNumbers(sheet, column));
    download(csvFileName(name), text);
  };
  if (sheet.rows.length === 0) return null;
  return (
    <>
      <button type="button" disabled={isBusy} onClick={() => run(save)}>
        {isPartial ? `Save ${counted(sheet.rows.length, 'row')} as CSV` : 'Save as CSV'}
      </button>
      <Problem error={error} />
    </>
  );
}

/** A file with only the start of a value would not show that it is cut. */
async function wholeOf(cell: Exclude<Cell, null>): Promise<string> {
  if (typeof cell === 'string') return cell;
  let loaded = cell.start;
  while (loaded.length < cell.length) loaded += await pieceOf(cell, loaded.length);
  return loaded;
}

function download(fileName: string, text: string): void {
  const link = document.createElement('a');
  link.href = URL.createObjectURL(new Blob([text], { type: 'text/csv;charset=utf-8' }));
  link.download = fileName;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), KEPT_MS);
}
