/** Numbers with their units, and times in the browser's zone. */
import type { DoorName } from '../src/admin/console-api.ts';
import { shellLine } from '../src/base/shell-line.ts';

export const DOOR_TITLES: Readonly<Record<DoorName, string>> = { redis: 'Redis', cql: 'CQL', postgres: 'SQL' };
export const DOORS = Object.keys(DOOR_TITLES) as readonly DoorName[];
export const NOTHING = '–';

const WHOLE = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const SHORT = new Intl.NumberFormat('en', { maximumSignificantDigits: 2 });
const THREE = new Intl.NumberFormat('en', { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat('en', { notation: 'compact', maximumSignificantDigits: 3 });
const TIME = new Intl.DateTimeFormat('en-GB', { timeStyle: 'medium' });
const DAY = new Intl.DateTimeFormat('en-GB', { weekday: 'short', day: 'numeric', month: 'short' });

export function number(value: number): string {
  return (value < 10 ? SHORT : WHOLE).format(value);
}

export function counted(count: number, noun: string): string {
  return `${WHOLE.format(count)} ${noun}${count === 1 ? '' : 's'}`;
}

export function rate(per_s: number): string {
  return `${per_s < 10_000 ? number(per_s) : COMPACT.format(per_s)}/s`;
}

export function percent(share: number | null | undefined): string {
  return share == null ? NOTHING : `${number(100 * share)} %`;
}

/** In powers of 1,024, as the options are. */
export function size(bytes: number | null | undefined): string {
  if (bytes == null) return NOTHING;
  const power = Math.min(4, Math.max(0, Math.floor(Math.log2(bytes / 1_000 || 1e-9) / 10) + 1));
  return `${THREE.format(bytes / 1_024 ** power)} ${['B', 'KB', 'MB', 'GB', 'TB'][power]}`;
}

export function duration(ms: number | null | undefined): string {
  if (ms == null) return NOTHING;
  if (ms < 1_000) return `${number(ms)} ms`;
  if (ms < 90_000) return `${number(ms / 1_000)} s`;
  if (ms < 90 * 60_000) return `${WHOLE.format(ms / 60_000)} min`;
  return ms < 48 * 3_600_000 ? `${WHOLE.format(ms / 3_600_000)} h` : counted(Math.round(ms / 86_400_000), 'day');
}

export function time(at_ms: number): string {
  return TIME.format(at_ms);
}

export function day(at_ms: number): string {
  return DAY.format(at_ms);
}

/** With its day, unless that is today. */
export function moment(at_ms: number): string {
  return day(at_ms) === day(Date.now()) ? time(at_ms) : `${day(at_ms)}, ${time(at_ms)}`;
}

/** To the millisecond, in a form that sorts as text and that spreadsheets read. */
export function timestamp(at_ms: number): string {
  const local = new Date(at_ms - 60_000 * new Date(at_ms).getTimezoneOffset());
  return local.toISOString().slice(0, -1).replace('T', ' ');
}

export function listed(names: readonly string[]): string {
  return names.length > 5 ? `${names.slice(0, 4).join(', ')} and ${names.length - 4} more` : names.join(', ');
}

/** For the node's messages, which begin in lower case. A node's name is left as it is. */
export function capitalised(text: string): string {
  return text.replace(/^[a-z](?=[a-z]*\s)/, (letter) => letter.toUpperCase());
}

export function commandLine(...words: readonly (string | number)[]): string {
  return shellLine('folkmoot', ...words);
}
