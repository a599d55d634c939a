/**
 * The terms by which a document is found. Version 1. No term begins with another one.
 *
 *   field u16 | tag or word | 00
 *   field u16 | 02 | stem | 00       where it differs from its word
 *   field u16 | number or position   as in document.ts
 *
 * Terms only name candidates, and the whole query is tested on each. So a term may be shared by different texts: long ones are cut.
 */
import { afterPrefix } from '../keys/key-layout.ts';
import type { Document } from './document.ts';
import type { Field, Schema } from './schema.ts';
import { stemOfDocument, tagsOf, wordsOf } from './words.ts';

const TEXT_BYTES_MAX = 200;
export const STEM_MARK = '\x02';
/** The one term of a document that is too large to have its own. Every search looks at those. */
export const OVERSIZED_TERM = '\xff\x00';

/** lo <= term < hi */
export interface TermRange {
  readonly lo: string;
  readonly hi: string;
}

export const fieldStart = ({ ordinal }: Field): string => String.fromCharCode(ordinal >>> 8, ordinal & 0xff);

export function textStart(field: Field, text: string): string {
  return fieldStart(field) + text.slice(0, TEXT_BYTES_MAX).replaceAll('\0', '\x01');
}

export const textTerm = (field: Field, text: string): string => `${textStart(field, text)}\0`;

export const beginningWith = (lo: string): TermRange => ({ lo, hi: afterPrefix(lo) });

export function tagsIn(document: Document, field: Field): string[] {
  const { separator, flags } = field;
  const tags = document.texts(field).flatMap((text) => tagsOf(text, separator, flags.has('CASESENSITIVE')));
  return flags.has('INDEXEMPTY') ? tags : tags.filter((tag) => tag !== '');
}

export function termsOf(schema: Schema, document: Document, fields: Iterable<Field> = schema.fields): Set<string> {
  const terms = new Set<string>();
  if (document.freshUntil_ms === 0) return terms.add(OVERSIZED_TERM);
  for (const field of fields) {
    const { type, flags } = field;
    if (type === 'VECTOR' || flags.has('NOINDEX')) continue;
    if (type === 'TAG') for (const tag of tagsIn(document, field)) terms.add(textTerm(field, tag));
    else if (type === 'TEXT') for (const text of document.texts(field)) addWords(terms, schema, field, text);
    else for (const value of document.texts(field)) terms.add(fieldStart(field) + value);
  }
  return terms;
}

function addWords(terms: Set<string>, { stopWords }: Schema, field: Field, text: string): void {
  if (text === '' && field.flags.has('INDEXEMPTY')) terms.add(textTerm(field, ''));
  for (const word of new Set(wordsOf(text, stopWords))) {
    terms.add(textTerm(field, word));
    const stem = field.flags.has('NOSTEM') ? word : stemOfDocument(word);
    if (stem !== word) terms.add(textTerm(field, STEM_MARK + stem));
  }
}
