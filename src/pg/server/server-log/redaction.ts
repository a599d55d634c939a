/**
 * Keeps passwords out of what is taken from PostgreSQL's log. Any string may be one, so SQL loses all its strings. Prose quotes
 * values without escaping them, so nobody can tell where one ends: it is cut where the first one may begin.
 */
import { statementsOf } from '../../../postgres-rules/tokens.ts';
import type { Entry } from './entries.ts';

const SYNTAX_ERROR = '42601';
/** Errors of connections, data and syntax quote pieces of their input. */
const QUOTES_INPUT = /^(?:08|22|42601)/;
const SECRET_WORD = /pass(?:word|wd|phrase)|secret/i;
const SECRET_TOPIC = anyOf(SECRET_WORD, /conninfo|dblink|(?:create|alter)\s+subscription|at or near|:\/\//);

const VALUE_START = anyOf(
  // A string begins, unless the quote is an apostrophe.
  /(?<![a-z]{2})'|'(?![st] )|\$(?!\d)[^\s$]{0,63}\$/,
  // PostgreSQL introduces an input, a row or a key.
  /(?<=: )"|(?<=line \d{1,10}: )|(?<=contains |\)=|row |tuple )\(/,
  /SCRAM-SHA-256\$|md5[\da-f]{32}/,
);
/** In an entry that may be about a secret, whatever is quoted counts as a value. */
const SUSPECT_START = anyOf(VALUE_START, /["'$]|(?<=:\/\/)/, new RegExp(`(?<=${SECRET_WORD.source}).`));

/** What comes before the SQL in the messages of log_statement, log_min_duration_statement and auto_explain. */
const SQL_LEAD =
  /^(?:00000: )?(?:duration: [\d.]+ ms {2})?(?:statement|(?:execute|parse|bind) [\w <>/.-]*|plan:\nQuery Text): /;
/** pgAudit writes CSV: seven fields, the statement, and its parameters. */
const AUDIT = /^((?:00000: )?AUDIT: (?:(?:(?:"[^"]*")+|[^",]*),){7})(?:"((?:[^"]|"")*)|([^,]*))/;
const PLAIN_NAME = /^[\p{L}\p{N}_ .$-]*$/u;

/** Returns the parts of an entry, with `?` for what is hidden. */
export function redact({ origin, parts, isTruncated }: Entry): Record<string, string> {
  const isSuspect =
    origin === null ||
    isTruncated ||
    QUOTES_INPUT.test(origin.sqlstate) ||
    Object.values(parts).some((text) => SECRET_TOPIC.test(text));
  const redacted: Record<string, string> = {};
  for (const [name, text] of Object.entries(parts)) {
    if (name === 'statement' || name === 'query') {
      redacted[name] = origin?.sqlstate === SYNTAX_ERROR ? firstWords(text) : redactSql(text);
    } else {
      redacted[name] = (name === 'message' ? redactLoggedSql(text) : null) ?? redactProse(text, isSuspect);
    }
  }
  return redacted;
}

/** Redacts a line whose prefix and entry are not known. */
export function redactLine(line: string): string {
  return redactProse(line, SECRET_TOPIC.test(line));
}

function redactProse(text: string, isSuspect: boolean): string {
  const start = text.search(isSuspect ? SUSPECT_START : VALUE_START);
  return start < 0 ? text : `${text.slice(0, start).trimEnd()} ?`;
}

/** Returns null for a message that reports no statement. */
function redactLoggedSql(message: string): string | null {
  const lead = SQL_LEAD.exec(message)?.[0];
  if (lead !== undefined) return lead + redactSql(message.slice(lead.length));
  const [, fields, quoted, plain = ''] = AUDIT.exec(message) ?? [];
  if (fields === undefined) return null;
  return `${fields}"${redactSql(quoted?.replaceAll('""', '"') ?? plain).replaceAll('"', '""')}",?`;
}

/** The mistake may be in the quotes around a password, or in the keyword before it. */
function firstWords(sql: string): string {
  return `${redactLine(/^\s*[a-z]+(?:\s+[a-z]+)?/i.exec(sql)?.[0] ?? '')} ?`.trimStart();
}

function redactSql(text: string): string {
  // A carriage return ends a comment, too.
  const sql = text.replace(/\r\n?/g, '\n');
  let result = '';
  let previousEnd = 0;
  for (const tokens of statementsOf(sql)) {
    if (result !== '') result += ';';
    for (const [index, { kind, value, start, end }] of tokens.entries()) {
      const gap = sql.slice(previousEnd, start);
      const source = sql.slice(start, end);
      previousEnd = end;
      result += gap.trim() === '' ? gap : ' ';
      // Where such a string ends depends on standard_conforming_strings, and on the string that it continues.
      if (source.startsWith("'") && source.includes("\\'")) return `${result}?`;
      // SET takes a word or a quoted name in place of a string.
      const operator = index < 2 || value === '$' ? '' : tokens[index - 1]?.value;
      const isSecret = (operator === '=' || operator === 'to') && SECRET_WORD.test(tokens[index - 2]?.value ?? '');
      result += isSecret || kind === 'text' || (kind === 'name' && !PLAIN_NAME.test(value)) ? '?' : source;
    }
  }
  return result;
}

function anyOf(...patterns: RegExp[]): RegExp {
  return new RegExp(patterns.map(({ source }) => source).join('|'), 'is');
}
