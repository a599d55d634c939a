/** A request for an operation that may meet obstacles: it takes `force`, and its answer has `warnings` if there are any. */
import { FolkmootError } from '../base/errors.ts';
import type { PlannedOptions } from '../base/obstacles.ts';
import { json, type RouteReply, type RouteRequest } from './route.ts';

export async function planned(
  { force = false }: RouteRequest['body'],
  run: (options: PlannedOptions) => Promise<object>,
  status = 200,
): Promise<RouteReply> {
  if (typeof force !== 'boolean') {
    throw new FolkmootError('BAD_REQUEST', '"force" is neither true nor false', 'Send "force": true, or leave it out.');
  }
  const warnings: string[] = [];
  const result = await run({ force, onWarning: (warning) => warnings.push(warning) });
  return json(status, { ...result, ...(warnings.length > 0 && { warnings }) });
}
