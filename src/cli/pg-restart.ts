/** `folkmoot pg restart`: asks for one step after the other (pg/planned/restart-rules.ts) until no setting is pending. */
import { setTimeout as pause } from 'node:timers/promises';
import type { AdminClient } from '../admin/admin-client.ts';
import type { RestartProgress } from '../admin/admin-source.ts';
import { postgresGroupsOf } from '../admin/cluster-status.ts';
import { FolkmootError } from '../base/errors.ts';
import { NOTHING_CHANGED } from '../base/obstacles.ts';
import { type CommandContext, ExitCode } from './command.ts';
import { chosenGroup } from './pg-groups.ts';
import { requestPlanned } from './pg-planned.ts';

const LOOK_MS = 200;
/** A usual restart is over sooner, and needs no comment. */
const REPORT_MS = 5_000;
/** A server may have much log to replay. */
const WAIT_MS = 300_000;

export async function restart(client: AdminClient, _words: readonly string[], context: CommandContext) {
  const status = await client.formedStatus();
  const chosen = chosenGroup(status, context.options.group);
  const all = postgresGroupsOf(status);
  for (const { id } of context.given.has('group') ? [chosen] : all) {
    const print = (line: string): void => context.print(all.length > 1 ? `group ${id}: ${line}` : line);
    await restartGroup(client, id, { ...context, print });
  }
  return ExitCode.ok;
}

async function restartGroup(client: AdminClient, group: number, context: CommandContext): Promise<void> {
  const { options, given, print } = context;
  const patience_ms = given.has('timeout-ms') ? options['timeout-ms'] : WAIT_MS;
  const taken: string[] = [];
  let [steppedAt_ms, reportedAt_ms] = [performance.now(), performance.now()];
  for (;;) {
    const { state, text, step } = await requestPlanned<RestartProgress>(
      client,
      'restart',
      { group, taken },
      context,
    ).catch((error: unknown) => Promise.reject(taken.length === 0 ? error : afterSteps(error)));
    if (state === 'done') return print(text);
    const now_ms = performance.now();
    if (step !== undefined) {
      print(text);
      taken.push(step);
      [steppedAt_ms, reportedAt_ms] = [now_ms, now_ms];
    } else if (now_ms - steppedAt_ms > patience_ms) {
      const cure =
        'No further server was restarted. See folkmoot pg status, and run the command again when all are up.';
      throw new FolkmootError('TIMED_OUT', text, cure);
    } else if (now_ms - reportedAt_ms > REPORT_MS) {
      print(`waiting: ${text}`);
      reportedAt_ms = now_ms;
    }
    await pause(LOOK_MS);
  }
}

/** A refusal speaks of its own step alone. */
function afterSteps(error: unknown): unknown {
  if (!(error instanceof FolkmootError)) return error;
  const cure = error.cure.replace(NOTHING_CHANGED, 'No further server was restarted.');
  return new FolkmootError(error.code, error.message, cure, { cause: error });
}
