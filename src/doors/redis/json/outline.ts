/** The outline of a large document says which members of its large arrays and objects lie in which page. It is stored as JSON. */

/** The compact text of neighbouring members, without brackets around them. `values` counts inner ones too. */
export type Page = [number: number, members: number, bytes: number, values: number];

/** A large array or object. */
export interface Outline {
  readonly ends: '[]' | '{}';
  /** If it is a member of an object. */
  readonly name?: string;
  readonly parts: readonly Part[];
}

export type Part = Page | Outline;

export const isPage = (part: Part): part is Page => Array.isArray(part);

/** What precedes the value of a member. */
export const labelOf = (name: string | undefined): string => (name === undefined ? '' : `${JSON.stringify(name)}:`);

export interface Totals {
  readonly pages: Page[];
  bytes: number;
  values: number;
}

export function totalsOf({ name, parts }: Outline, totals: Totals = { pages: [], bytes: 0, values: 0 }): Totals {
  // Two brackets, and commas between the parts, of which there is at least one.
  totals.bytes += Buffer.byteLength(labelOf(name)) + parts.length + 1;
  totals.values += 1;
  for (const part of parts) {
    if (isPage(part)) {
      const [, , bytes, values] = part;
      totals.pages.push(part);
      totals.bytes += bytes;
      totals.values += values;
    } else totalsOf(part, totals);
  }
  return totals;
}

/** The text of the whole document. */
export function joinPages(root: Outline, textOf: (page: Page) => Buffer | string): Buffer {
  const whole = Buffer.alloc(totalsOf(root).bytes);
  let at = 0;
  const add = (text: Buffer | string): void => {
    at += typeof text === 'string' ? whole.write(text, at) : text.copy(whole, at);
  };
  const visit = ({ ends, name, parts }: Outline): void => {
    for (const [index, part] of parts.entries()) {
      add(index === 0 ? labelOf(name) + ends.charAt(0) : ',');
      if (isPage(part)) add(textOf(part));
      else visit(part);
    }
    add(ends.charAt(1));
  };
  visit(root);
  return whole;
}
