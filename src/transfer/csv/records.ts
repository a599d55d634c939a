/**
 * CSV in the dialect of cqlsh's COPY. A backslash escapes the next character, in quotes and outside them; the CSV libraries
 * of npm know it only inside. Doubled quotes, as spreadsheets write them, are read too.
 */

/** An empty field is null, and `""` is an empty text. */
export type Field = string | null;

export function recordText(fields: readonly Field[]): string {
  const quoted = (field: string): string => `"${field.replace(/["\\]/g, '\\$&')}"`;
  return `${fields.map((field) => (field !== null && /^$|[",\\\r\n\ufeff]/.test(field) ? quoted(field) : field)).join(',')}\r\n`;
}

export class RecordReader {
  #fields: Field[] = [];
  #field: Field = null;
  #place: 'outside' | 'quoted' | 'after-quote' = 'outside';
  #isEscaped = false;

  /** The records that end in this piece of text. Empty lines are skipped. */
  read(text: string): Field[][] {
    const records: Field[][] = [];
    for (const [token] of text.matchAll(/[^",\\\r\n]+|./gs)) {
      if (!this.#endsField(token)) continue;
      this.#fields.push(this.#field);
      this.#field = null;
      if (token === ',') continue;
      if (this.#fields.length > 1 || this.#fields[0] !== null) records.push(this.#fields);
      this.#fields = [];
    }
    return records;
  }

  /** The last record, if it has no line end. */
  end(): Field[][] {
    if (this.#place === 'quoted' || this.#isEscaped) throw new SyntaxError('the file ends within a field');
    return this.read('\n');
  }

  #endsField(token: string): boolean {
    const place = this.#place;
    if (place === 'after-quote') this.#place = 'outside';
    let text = token;
    if (this.#isEscaped) this.#isEscaped = false;
    else if (token === '\\') [this.#isEscaped, text] = [true, ''];
    else if (token !== '"') {
      if (place !== 'quoted' && ',\r\n'.includes(token)) return true;
    } else if (place === 'quoted') [this.#place, text] = ['after-quote', ''];
    else if (place === 'after-quote') this.#place = 'quoted';
    else if (this.#field === null) [this.#place, text] = ['quoted', ''];
    this.#field = (this.#field ?? '') + text;
    return false;
  }
}
