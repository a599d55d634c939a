/** The records of a file, in the encoding and with the delimiter that the file or the URL tells. */
import { markedEncoding } from '../../base/decode-text.ts';
import { errnoOf } from '../../base/errors.ts';
import { chunksOf, type InputFile } from '../input-file.ts';
import { adding, DELIMITERS, type ImportOptions } from './import-options.ts';
import { type Field, RecordReader } from './records.ts';

export interface FileRecord {
  readonly line: number;
  readonly fields: Field[];
  /** The fields as they stand in the file, with quotes and backslashes. */
  readonly sources: readonly string[];
}

/** What is wrong with a file, and where. */
export class Misread extends Error {
  constructor(line: number, column: number | string | undefined, problem: string) {
    super(`line ${line}${column === undefined ? '' : `, column ${column}`}: ${problem}`);
  }
}

/** Throws Misread. */
export async function* recordsOf(
  file: InputFile,
  options: ImportOptions,
  columnCount: number,
): AsyncGenerator<FileRecord> {
  let reader: RecordReader | undefined;
  let start = '';
  const open = (hasMark: boolean): RecordReader => {
    const lines = start.split(/(?<=\n|\r(?!\n))/);
    // Excel's way to name the delimiter.
    const named = /^sep=([,;|\t])\r?\n/.exec(lines[0] ?? '')?.[1];
    const skipped = Math.max(options.skippedLines, named === undefined ? 0 : 1);
    start = lines.slice(skipped).join('');
    const delimiter = options.delimiter ?? named ?? delimiterOf(start, columnCount);
    const isOfSpreadsheet = hasMark || named !== undefined || delimiter !== ',';
    return new RecordReader({ ...options, delimiter, isOfSpreadsheet }, skipped + 1);
  };
  try {
    for await (const { text, hasMark, isLast } of piecesOf(file, options)) {
      start += text;
      if (reader === undefined && !isLast && lineEndsIn(start) <= options.skippedLines) continue;
      reader ??= open(hasMark);
      for (const fields of reader.read(start)) yield { line: reader.line, fields, sources: reader.sources };
      start = '';
      if (isLast) for (const fields of reader.end()) yield { line: reader.line, fields, sources: reader.sources };
    }
  } catch (error) {
    throw error instanceof SyntaxError && reader ? new Misread(reader.line, reader.column, error.message) : error;
  }
}

async function* piecesOf(
  { handle }: InputFile,
  { encoding = 'utf-8' }: ImportOptions,
): AsyncGenerator<{ text: string; hasMark: boolean; isLast: boolean }> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let marked: string | undefined;
  let line = 1;
  let chunk: Buffer = Buffer.alloc(0);
  try {
    for await (chunk of chunksOf(handle)) {
      if (decoder === undefined) {
        if (chunk.toString('hex', 0, 4) === 'd0cf11e0')
          throw new Misread(1, undefined, 'this is a workbook; save it as CSV');
        marked = markedEncoding(chunk);
        if (marked === undefined && !encoding.startsWith('utf-16')) refuseUnmarkedUtf16(chunk);
        decoder = new TextDecoder(marked ?? encoding, { fatal: true });
      }
      const text = decoder.decode(chunk, { stream: true });
      line += lineEndsIn(text);
      yield { text, hasMark: marked !== undefined, isLast: false };
    }
    chunk = Buffer.alloc(0);
    yield { text: decoder?.decode() ?? '', hasMark: marked !== undefined, isLast: true };
  } catch (error) {
    if (errnoOf(error) !== 'ERR_ENCODING_INVALID_ENCODED_DATA') throw error;
    // A chunk may begin in the middle of a character.
    const [readable = ''] =
      (line > 1 ? /^\ufffd{0,3}[^\ufffd]*/ : /^[^\ufffd]*/).exec(new TextDecoder(marked ?? encoding).decode(chunk)) ??
      [];
    const advice = `save it as UTF-8, or name its encoding: for Excel in Western languages, ${adding('encoding=windows-1252')}`;
    throw new Misread(line + lineEndsIn(readable), undefined, `the file is not in ${marked ?? encoding}; ${advice}`);
  }
}

/** Latin letters in UTF-16 are valid UTF-8 too, each beside a zero. */
function refuseUnmarkedUtf16(start: Buffer): void {
  const text = start.toString('latin1', 0, 64);
  const order = /^([^\0]\0){3}/.test(text) ? 'le' : /^(\0[^\0]){3}/.test(text) ? 'be' : undefined;
  if (order !== undefined)
    throw new Misread(1, undefined, `this looks like UTF-16; ${adding(`encoding=utf-16${order}`)}`);
}

function lineEndsIn(text: string): number {
  return (text.match(/\n/g) ?? text.match(/\r/g) ?? []).length;
}

/** The one that cuts the first line into as many fields as the table has columns; else the first that it has at all. */
function delimiterOf(start: string, columnCount: number): string {
  const lines = start.replace(/"[^"]*"/g, '_').split(/[\r\n]+/);
  const line = lines.find((each) => /\S/.test(each)) ?? '';
  const all = Object.values(DELIMITERS);
  const fitting = all.find((each) => line.split(each).length === columnCount);
  return fitting ?? all.find((each) => line.includes(each)) ?? DELIMITERS.comma;
}
