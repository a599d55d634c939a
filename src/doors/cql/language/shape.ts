/**
 * The shape of a statement on rows: its text without its literals. Texts of one shape have the same tokens but for the values of
 * those, and so the same syntax tree.
 */
import type { Constant } from './ast.ts';
import { type TokenKind, Tokens } from './lexer.ts';
import { constantOfToken, isLiteralKind } from './literals.ts';

export interface Shape {
  /** Each literal is a zero and its kind. No text has a zero there, which begins no token. */
  readonly key: string;
  readonly literals: readonly Constant[];
  /** The index of each literal among the tokens. */
  readonly places: readonly number[];
}

const ON_ROWS: ReadonlySet<TokenKind | undefined> = new Set<TokenKind>([
  'SELECT',
  'INSERT',
  'UPDATE',
  'DELETE',
  'BEGIN',
]);

const tokens = new Tokens();

/** Undefined for other statements, for those without literals, and for a text that cannot be cut into tokens. */
export function shapeOf(text: string): Shape | undefined {
  tokens.read(text);
  const shape = tokens.error === undefined && ON_ROWS.has(tokens.kinds[0]) ? shapeOfTokens(text) : undefined;
  tokens.clear();
  return shape;
}

function shapeOfTokens(text: string): Shape | undefined {
  const { kinds, starts, ends, count } = tokens;
  const literals: Constant[] = [];
  const places: number[] = [];
  let key = '';
  let copied = 0;
  // The literals of a selection belong to the shape, since they are in the names of the result's columns.
  let isSelection = kinds[0] === 'SELECT';
  for (let at = 1; at < count; at += 1) {
    const kind = kinds[at] as TokenKind;
    if (kind === 'FROM') isSelection = false;
    if (isSelection || !isLiteralKind(kind)) continue;
    key += `${text.slice(copied, starts[at])}\0${kind}\0`;
    copied = ends[at] as number;
    literals.push(constantOfToken(kind, tokens.textOf(at)));
    places.push(at);
  }
  return literals.length === 0 ? undefined : { key: key + text.slice(copied), literals, places };
}
