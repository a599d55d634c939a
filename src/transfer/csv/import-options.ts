/** What the URL says about a file that cqlsh has not written. */
import { FolkmootError } from '../../base/errors.ts';
import { nearest } from '../../base/option-values.ts';
import type { Dialect } from './records.ts';

export const DELIMITERS = { comma: ',', semicolon: ';', tab: '\t', pipe: '|' } as const;

const CHOICES = {
  delimiter: ['comma', 'semicolon', 'tab', 'pipe'],
  escape: ['backslash', 'none'],
  quote: ['none'],
  header: ['true', 'false'],
  total: ['skip', 'keep'],
  decimal: ['comma'],
  thousands: ['comma', 'point'],
  days: ['spreadsheet', 'cql'],
  dates: ['dmy', 'mdy'],
  'time-unit': ['s', 'ms', 'us', 'ns'],
} as const;
const NAMES = [...Object.keys(CHOICES), 'encoding', 'null', 'skip-lines', 'skip-columns'];

export interface ImportOptions {
  /** Undefined, here and below: the file has to tell. */
  readonly delimiter: string | undefined;
  readonly escape: Dialect['escape'];
  readonly quote: Dialect['quote'];
  readonly hasHeader: boolean | undefined;
  /** What to do with a last row that looks like a total. */
  readonly total: 'skip' | 'keep' | undefined;
  /** Of a file without a byte order mark. */
  readonly encoding: string | undefined;
  readonly decimal: 'comma' | undefined;
  readonly thousands: 'comma' | 'point' | undefined;
  /** What a small number in a column of dates or timestamps is. */
  readonly days: 'spreadsheet' | 'cql' | undefined;
  /** The order of day and month in dates that end with the year. */
  readonly dates: 'dmy' | 'mdy' | undefined;
  /** What a number in a column of dates or timestamps counts, since 1970. */
  readonly timeUnit: 's' | 'ms' | 'us' | 'ns' | undefined;
  /** Texts that stand for null. */
  readonly nulls: readonly string[];
  readonly skippedLines: number;
  /** Names in the header, or positions from 1. */
  readonly skippedColumns: readonly string[];
}

export function importOptions(parameters: URLSearchParams): ImportOptions {
  refuseMisspelt(parameters);
  const choice = <Name extends keyof typeof CHOICES>(name: Name): (typeof CHOICES)[Name][number] | undefined => {
    const given = parameters.get(name);
    const word = CHOICES[name].find((each) => each === given);
    if (given === null || word !== undefined) return word;
    throw invalid(name, given, `Write one of: ${CHOICES[name].join(', ')}.`);
  };
  const [delimiter, header, decimal, thousands] = [
    choice('delimiter'),
    choice('header'),
    choice('decimal'),
    choice('thousands'),
  ];
  if (decimal === 'comma' && thousands === 'comma') throw invalid('thousands', thousands, 'It is the decimal mark.');
  const lines = parameters.get('skip-lines') ?? '0';
  if (!/^\d+$/.test(lines)) throw invalid('skip-lines', lines, 'Write the number of lines above the table.');
  return {
    delimiter: delimiter && DELIMITERS[delimiter],
    escape: choice('escape'),
    quote: choice('quote'),
    hasHeader: header === undefined ? undefined : header === 'true',
    total: choice('total'),
    encoding: encodingOf(parameters.get('encoding')),
    decimal: thousands === 'point' ? 'comma' : decimal,
    thousands,
    days: choice('days'),
    dates: choice('dates'),
    timeUnit: choice('time-unit'),
    nulls: parameters.getAll('null'),
    skippedLines: Number(lines),
    skippedColumns: parameters.getAll('skip-columns').flatMap((list) => list.split(',').map((name) => name.trim())),
  };
}

/** The end of a message that names the option which helps. */
export function adding(option: string): string {
  return `add ?${option} to the URL`;
}

function refuseMisspelt(parameters: URLSearchParams): void {
  for (const [name, value] of parameters) {
    if (value.includes('?') && name !== 'null' && name !== 'skip-columns')
      throw invalid(name, value, 'Join several options with &, and put the URL in quotes.');
    const near = NAMES.includes(name) ? undefined : nearest(name.toLowerCase(), NAMES);
    if (near === undefined) continue;
    throw new FolkmootError('OPTION_UNKNOWN', `The URL has the unknown option "${name}".`, `Did you mean ${near}?`);
  }
}

function encodingOf(label: string | null): string | undefined {
  try {
    return label === null ? undefined : new TextDecoder(label).encoding;
  } catch {
    throw invalid('encoding', label ?? '', 'Write a name such as utf-8, windows-1252 or shift_jis.');
  }
}

function invalid(name: string, given: string, cure: string): FolkmootError {
  return new FolkmootError('OPTION_INVALID', `${name} cannot be "${given}".`, cure);
}
