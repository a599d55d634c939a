/**
 * The grammar of Redis's paths, which are older than RFC 9535 and differ from it. White space may stand between tokens.
 *
 *   path        '$' step*
 *   step        '.' (name | '*' | bracket)  |  '..' (name | '*' | bracket)  |  bracket
 *   bracket     '[' ('*' | string,... | integer,... | start? ':' end? (':' stride)? | '?' any) ']'
 *   any         all ('||' all)*
 *   all         test ('&&' test)*
 *   test        '(' any ')'  |  operand (operator operand)?
 *   operand     '@' step*  |  path  |  string | number | true | false | null
 */
import { replyError } from '../protocol/errors.ts';
import type { JsonValue } from './json-model.ts';
import { parseJson } from './json-parser.ts';
import { LimitText, PATH_DEPTH_MAX } from './limits.ts';

export type Step =
  | { readonly kind: 'names'; readonly names: readonly string[] }
  | { readonly kind: 'indexes'; readonly indexes: readonly number[] }
  | { readonly kind: 'slice'; readonly start: number; readonly end: number; readonly stride: number }
  | { readonly kind: 'filter'; readonly filter: Filter }
  /** `descendants`: the value itself and all that is inside it. */
  | { readonly kind: 'children' | 'descendants' };

export type Operator = '==' | '!=' | '<=' | '>=' | '<' | '>';

export type Filter =
  | { readonly kind: 'any' | 'all'; readonly parts: readonly Filter[] }
  | { readonly kind: 'exists'; readonly operand: Operand }
  | { readonly kind: 'compare'; readonly left: Operand; readonly operator: Operator; readonly right: Operand };

export type Operand =
  | { readonly kind: 'literal'; readonly value: JsonValue }
  | { readonly kind: 'current' | 'root'; readonly steps: readonly Step[] };

const SPACE = /[ \t\r\n]*/y;
const NAME = /[\w#$%+/:^`~\u0080-\uffff-]+/y;
const STRING = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/sy;
const INTEGER = /-?(?:0|[1-9]\d*)/y;
const STRIDE = /[1-9]\d*/y;
const LITERAL = /-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[-+]?\d+)?|true|false|null/iy;
const OPERATOR = /[=!<>]=|[<>]/y;

/** `text` begins with `$`. Throws a ReplyError. */
export function parsePath(text: string): Step[] {
  return new PathParser(text).path();
}

/** Error replies are latin1 text: one character a byte. */
export function shownPath(text: string): string {
  return Buffer.from(text.slice(0, 256)).latin1Slice();
}

class PathParser {
  readonly #text: string;
  #at = 1;
  #depth = 0;

  constructor(text: string) {
    this.#text = text;
  }

  path(): Step[] {
    const steps = this.#steps();
    if (this.#takes('(')) throw replyError('ERR functions in paths are not supported');
    return this.#at === this.#text.length ? steps : this.#fail("'.', '[' or the end");
  }

  #steps(): Step[] {
    const steps: Step[] = [];
    for (;;) {
      const descends = this.#takes('..');
      if (descends) steps.push({ kind: 'descendants' });
      const hasDot = descends || this.#takes('.');
      if (this.#takes('[')) {
        steps.push(this.#bracket());
        this.#expect(']');
      } else if (!hasDot) return steps;
      else if (this.#takes('*')) steps.push({ kind: 'children' });
      else steps.push({ kind: 'names', names: [this.#token(NAME) ?? this.#fail("a name or '*'")] });
    }
  }

  #bracket(): Step {
    if (this.#takes('*')) return { kind: 'children' };
    if (this.#takes('?')) return { kind: 'filter', filter: this.#any() };
    const name = this.#string();
    if (name !== undefined) {
      const names = [name];
      while (this.#takes(',')) names.push(this.#string() ?? this.#fail('a string'));
      return { kind: 'names', names };
    }
    const first = this.#token(INTEGER);
    if (this.#takes(':')) {
      const end = Number(this.#token(INTEGER) ?? Number.POSITIVE_INFINITY);
      const stride = Number((this.#takes(':') ? this.#token(STRIDE) : undefined) ?? 1);
      return { kind: 'slice', start: Number(first ?? 0), end, stride };
    }
    const indexes = [Number(first ?? this.#fail("a string, a number, a slice, '*' or '?'"))];
    while (this.#takes(',')) indexes.push(Number(this.#token(INTEGER) ?? this.#fail('a number')));
    return { kind: 'indexes', indexes };
  }

  #any(): Filter {
    this.#depth += 1;
    if (this.#depth > PATH_DEPTH_MAX) throw replyError(LimitText.pathDepth);
    const parts = [this.#all()];
    while (this.#takes('||')) parts.push(this.#all());
    this.#depth -= 1;
    return parts.length === 1 ? (parts[0] as Filter) : { kind: 'any', parts };
  }

  #all(): Filter {
    const parts = [this.#test()];
    while (this.#takes('&&')) parts.push(this.#test());
    return parts.length === 1 ? (parts[0] as Filter) : { kind: 'all', parts };
  }

  #test(): Filter {
    if (this.#takes('(')) {
      const inner = this.#any();
      this.#expect(')');
      return inner;
    }
    const left = this.#operand();
    if (this.#takes('=~')) throw replyError('ERR regular expressions (=~) in paths are not supported');
    const operator = this.#token(OPERATOR) as Operator | undefined;
    if (operator === undefined) return { kind: 'exists', operand: left };
    return { kind: 'compare', left, operator, right: this.#operand() };
  }

  #operand(): Operand {
    if (this.#takes('@')) return { kind: 'current', steps: this.#steps() };
    if (this.#takes('$')) return { kind: 'root', steps: this.#steps() };
    const string = this.#string();
    if (string !== undefined) return { kind: 'literal', value: string };
    const literal = this.#token(LITERAL) ?? this.#fail("'@', '$', a string, a number, true, false or null");
    return { kind: 'literal', value: parseJson(literal.toLowerCase()) };
  }

  /** As in Redis, a backslash escapes only itself and quotes. */
  #string(): string | undefined {
    return this.#token(STRING)
      ?.slice(1, -1)
      .replaceAll(/\\(.)/gs, (_, escaped: string) =>
        `\\'"`.includes(escaped) ? escaped : this.#fail('a quote or a backslash after each backslash'),
      );
  }

  #token(pattern: RegExp): string | undefined {
    this.#skipSpace();
    pattern.lastIndex = this.#at;
    const token = pattern.exec(this.#text)?.[0];
    this.#at += token?.length ?? 0;
    return token;
  }

  #takes(token: string): boolean {
    this.#skipSpace();
    if (!this.#text.startsWith(token, this.#at)) return false;
    this.#at += token.length;
    return true;
  }

  #skipSpace(): void {
    SPACE.lastIndex = this.#at;
    SPACE.test(this.#text);
    this.#at = SPACE.lastIndex;
  }

  #expect(token: string): void {
    if (!this.#takes(token)) this.#fail(`'${token}'`);
  }

  #fail(expected: string): never {
    throw replyError(`ERR Error occurred on position ${this.#at}, "${shownPath(this.#text)}", expected ${expected}`);
  }
}
