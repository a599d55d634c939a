/**
 * pg_restore loads with an empty search_path, so a function that names others without their schema fails when an index or a
 * constraint runs it. It has no option for that; the statement is an entry in the dump's table of contents.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

const EMPTY = "SELECT pg_catalog.set_config('search_path', '', false);\n";

/** Selects what the sessions of the current database begin with, as a literal. */
export const OWN_SEARCH_PATH = `SELECT quote_literal(coalesce((SELECT substr(setting, length('search_path=') + 1)
  FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) setting
  WHERE setrole = 0 AND datname = current_database() AND starts_with(setting, 'search_path=')), 'public'))`;

/** For a dump in the directory format. False when it has no such entry. */
export async function setSearchPath(dump: string, literal: string): Promise<boolean> {
  const path = join(dump, 'toc.dat');
  const contents = await readFile(path);
  const before = stored(EMPTY);
  const at = contents.indexOf(before);
  if (at < 0) return false;
  const after = stored(EMPTY.replace("''", () => literal));
  await writeFile(path, Buffer.concat([contents.subarray(0, at), after, contents.subarray(at + before.length)]));
  return true;
}

/** sign u8 | length u32, little-endian | bytes */
function stored(text: string): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32LE(Buffer.byteLength(text), 1);
  return Buffer.concat([head, Buffer.from(text)]);
}
