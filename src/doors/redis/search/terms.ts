/**
 * The terms by which a document is found. No term begins with another one.
 *
 *   field u16 | tag or word | 00
 *   field u16 | 02 | stem | 00       where it differs from its word
 *   field u16 | number or position   as in document.ts
 *   ff00                             every search looks at it
 *   ff01 | moment                    when the key or a field expires, as `scoreBytes`
 *
 * A term may be shared by different texts, since long ones are cut. Such a term only names candidates, on which the query is tested.
 */

import { scoreBytes } from '../collections/element-keys.ts';
import { afterPrefix } from '../keys/key-layout.ts';
import type { Document } from './document.ts';
import type { FuzzyWord } from './fuzzy.ts';
import type { Field, Schema } from './schema.ts';
import { textOfForm } from './vocabulary.ts';
import { tagsOf } from './words.ts';

const TEXT_BYTES_MAX = 200;
/** A term has 01 in the place of 00, and a form has 03 before what it escapes. */
// biome-ignore lint/suspicious/noControlCharactersInRegex: they are the separators
const REPLACED = /[\x00\x01\x03]/;
export const FIELD_BYTES = 2;
/** Of a document that is `isOpaque`. */
export const OPAQUE_TERM = '\xff\x00';
const DUE_MARK = '\xff\x01';

/** lo <= term < hi */
export interface TermRange {
  readonly lo: string;
  readonly hi: string;
  /** Only the words that fit it are meant. */
  readonly fuzzy?: FuzzyWord;
}

export const fieldStart = ({ ordinal }: Field): string => String.fromCharCode(ordinal >>> 8, ordinal & 0xff);

export function textStart(field: Field, text: string): string {
  return fieldStart(field) + text.slice(0, TEXT_BYTES_MAX).replaceAll('\0', '\x01');
}

export const textTerm = (field: Field, text: string): string => `${textStart(field, text)}\0`;

/** Whether no other tag or form of a word has the term of this one. */
export const isExactText = (text: string): boolean => text.length < TEXT_BYTES_MAX && !REPLACED.test(text);

export const beginningWith = (lo: string): TermRange => ({ lo, hi: afterPrefix(lo) });

export function tagsIn(document: Document, field: Field): string[] {
  const { separator, flags } = field;
  const tags = document.texts(field).flatMap((text) => tagsOf(text, separator, flags.has('CASESENSITIVE')));
  return flags.has('INDEXEMPTY') ? tags : tags.filter((tag) => tag !== '');
}

/** Those of the moments at which records go out of date. */
export const DUE_TERMS = beginningWith(DUE_MARK);

export const firstTermNotDue = (now_ms: number): string => afterPrefix(DUE_MARK + scoreBytes(now_ms));

/** The terms that a part has beside `termsOf`. */
export function addExpiryTerms(terms: Set<string>, { expire_ms, freshUntil_ms, isOpaque }: Document): void {
  const due_ms = Math.min(expire_ms || Number.POSITIVE_INFINITY, freshUntil_ms);
  if (due_ms < Number.POSITIVE_INFINITY) terms.add(DUE_MARK + scoreBytes(due_ms));
  if (isOpaque) terms.add(OPAQUE_TERM);
}

export function termsOf(schema: Schema, document: Document): Set<string> {
  const terms = new Set<string>();
  if (document.freshUntil_ms === 0) return terms.add(OPAQUE_TERM);
  for (const field of schema.fields) {
    const { type, flags } = field;
    if (type === 'VECTOR' || flags.has('NOINDEX')) continue;
    if (type === 'TAG') for (const tag of tagsIn(document, field)) terms.add(textTerm(field, tag));
    else if (type === 'TEXT') addWords(terms, schema, field, document);
    else for (const value of document.texts(field)) terms.add(fieldStart(field) + value);
  }
  return terms;
}

function addWords(terms: Set<string>, schema: Schema, field: Field, document: Document): void {
  if (field.flags.has('INDEXEMPTY') && document.texts(field).includes('')) terms.add(textTerm(field, ''));
  for (const form of document.vocabulary(schema, field).counts().keys()) terms.add(textTerm(field, textOfForm(form)));
}
