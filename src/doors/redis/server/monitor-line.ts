/** A command as MONITOR shows it. */

import type { Request } from '../protocol/request.ts';
import { abridged } from '../stats/slow-log.ts';
import type { Command } from '../table/command-table.ts';
import type { ClientConnection } from './connection-view.ts';

const ARGUMENTS_MAX = 1_024;
const ARGUMENT_BYTES_MAX = 4_096;
const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\',
  '"': '"',
  '\n': 'n',
  '\r': 'r',
  '\t': 't',
  '\x07': 'a',
  '\b': 'b',
};

const escaped = (char: string): string =>
  `\\${ESCAPES[char] ?? `x${char.charCodeAt(0).toString(16).padStart(2, '0')}`}`;

export function monitorLine({ door, database, remote }: ClientConnection, command: Command, request: Request): Buffer {
  // AUTH, HELLO and a refused MIGRATE may carry passwords.
  const isSecret = !command.needsAuth || command.spec.refusal !== undefined;
  const words = abridged(request, ARGUMENTS_MAX, ARGUMENT_BYTES_MAX).map((word, index) =>
    isSecret && index > 0 ? '"(redacted)"' : `"${word.replaceAll(/[^ -~]|["\\]/g, escaped)}"`,
  );
  return Buffer.from(`+${(door.clock.wall_ms() / 1_000).toFixed(6)} [${database} ${remote}] ${words.join(' ')}\r\n`);
}
