/** The entries of a stream as rows, with the time that is in their IDs. */
import type { Cell } from '../../../src/admin/console-api.ts';
import { timestamp } from '../../format.ts';
import { type Sheet, sheetOfRecords } from './sheet.ts';

/** Milliseconds from 2001 to 2286. Other IDs were chosen by a client, and 1-1 was not written in 1970. */
const ID_WITH_TIME = /^(\d{13})-/;

/** Each entry is its ID, and then names and values in turn. */
export function streamSheet(entries: readonly (readonly Cell[])[]): Sheet {
  const timeOf = (id: Cell): Cell => {
    const at_ms = ID_WITH_TIME.exec(String(id))?.[1];
    return at_ms === undefined ? null : timestamp(Number(at_ms));
  };
  return sheetOfRecords(
    ['ID', `Time (${new Intl.DateTimeFormat().resolvedOptions().timeZone})`],
    entries.map(([id = null, ...fields]) => [id, timeOf(id), ...fields]),
  );
}
