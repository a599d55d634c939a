import type { Request } from '../protocol/request.ts';
import type { Command, CommandTable } from '../table/command-table.ts';
import { queuedRequests } from './named-keys.ts';

/** The commands that a request runs. `@ASUSER` and `@EXEC` themselves count as writes, whatever they carry. */
export function carriedCommands(table: CommandTable, request: Request): Command[] {
  const command = table.resolve(request);
  if (command === undefined) return [];
  if (command.fullName === '@asuser') return carriedCommands(table, request.tail(2));
  if (command.fullName === '@exec') return queuedRequests(request).flatMap((queued) => carriedCommands(table, queued));
  return [command];
}
