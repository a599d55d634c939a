/** The replies of aggregations. Rows are written as they come, and what surrounds them is added once their number is known. */
import type { ReplyWriter } from '../../protocol/reply-writer.ts';
import { isList, type Row, textOf, type Value } from './values.ts';

export interface Layout {
  row(reply: ReplyWriter, row: Row): void;
  /** The RESP before and after the rows. */
  frame(resp3: boolean, count: number, total: number): readonly [string, string];
}

/** FT.AGGREGATE. */
export const ROWS: Layout = {
  row(reply, { values }) {
    if (reply.resp3) {
      reply.map(2);
      reply.status('extra_attributes');
    }
    reply.map(values.size);
    for (const [name, value] of values) {
      reply.text(name);
      writeValue(reply, value);
    }
    if (reply.resp3) {
      reply.status('values');
      reply.array(0);
    }
  },
  frame(resp3, count, total) {
    if (!resp3) return [`*${1 + count}\r\n:${total}\r\n`, ''];
    return [
      `%5\r\n+attributes\r\n*0\r\n+format\r\n+STRING\r\n+results\r\n*${count}\r\n`,
      `+total_results\r\n:${total}\r\n+warning\r\n*0\r\n`,
    ];
  },
};

/** A set, from rows with one value each. */
export const VALUES: Layout = {
  row(reply, { values }) {
    for (const value of values.values()) writeValue(reply, value);
  },
  frame: (resp3, count) => [`${resp3 ? '~' : '*'}${count}\r\n`, ''],
};

/** The id is 0 with the last page. */
export function withCursor(page: Buffer, id: number): Buffer {
  return Buffer.concat([Buffer.from('*2\r\n'), page, Buffer.from(`:${id}\r\n`)]);
}

function writeValue(reply: ReplyWriter, value: Value): void {
  if (value === undefined) reply.null();
  else if (!isList(value)) reply.text(textOf(value) as string);
  else {
    reply.array(value.length);
    for (const element of value) writeValue(reply, element);
  }
}
