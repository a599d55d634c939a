/** What `pg switchover`, `pg restart`, `pg move` and `pg upgrade` share: `--force`, and the warnings in the answer. */
import type { AdminClient } from '../admin/admin-client.ts';
import type { CommandContext } from './command.ts';

export async function requestPlanned<Answer>(
  client: AdminClient,
  operation: 'switchover' | 'restart' | 'move' | 'upgrade',
  body: object,
  { options, print }: CommandContext,
): Promise<Answer> {
  const answer = await client.call('POST', `/api/postgres/${operation}`, { ...body, force: options.force });
  for (const warning of (answer as { warnings?: string[] }).warnings ?? []) print(`warning: ${warning}`);
  return answer as Answer;
}
