/** The steps of `folkmoot pg restart` in the words of the admin port. */
import type { RestartProgress } from '../admin/admin-source.ts';
import type { RestartStep } from '../pg/planned/restart-rules.ts';

export function restartProgress(step: Exclude<RestartStep, { do: 'refuse' }>): RestartProgress {
  if (step.do === 'wait') return { state: 'waiting', text: step.why };
  if (step.do === 'finish') {
    const held = `a lower ${step.held.join(', ')} stays pending until the primary cluster has it`;
    return { state: 'done', text: step.held.length === 0 ? 'no setting is pending' : held };
  }
  const which = `PostgreSQL on ${step.server.name}`;
  const what = step.do === 'restart' ? `restarting ${which}` : `${which} has handed over as primary, and restarts`;
  return { state: 'restarting', text: `${what} for ${step.settings.join(', ')}`, step: step.key };
}
