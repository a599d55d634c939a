import type { Request } from '../protocol/request.ts';
import type { Command, CommandTable } from '../table/command-table.ts';
import { queuedRequests } from './named-keys.ts';

/** The commands that a request runs. `@ASUSER` and `@EXEC` themselves count as writes, whatever they carry. */
export function carriedCommands(table: CommandTable, request: Request): Command[] {
  return carried(table, request).map(([command]) => command);
}

/** Also those of the command that `@BLOCK` attempts. */
export function carriedKeys(table: CommandTable, request: Request): Buffer[] {
  return carried(table, request.string(0) === '@BLOCK' ? request.tail(4) : request).flatMap(
    ([command, own]) => command.keyIndexes(own)?.map(({ index }) => own.bytes(index)) ?? [],
  );
}

function carried(table: CommandTable, request: Request): [Command, Request][] {
  const command = table.resolve(request);
  if (command === undefined) return [];
  if (command.fullName === '@asuser') return carried(table, request.tail(2));
  if (command.fullName === '@exec') return queuedRequests(request).flatMap((queued) => carried(table, queued));
  return [[command, request]];
}
