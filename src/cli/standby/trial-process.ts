/**
 * A folder is tried in a process of its own. On a share whose server is gone, each request holds one of the four threads that do all
 * of a node's file work, and a process with such a thread cannot even exit.
 */
import { once } from 'node:events';
import { type Findings, runTrial, type Trial } from '../../backup/standby/target-trial.ts';
import { describeError, FolkmootError } from '../../base/errors.ts';
import { forkCommand } from '../backup/child-command.ts';

type Outcome = { readonly findings: Findings } | { readonly error: ReturnType<typeof describeError> };

export function runAside(trial: Trial): Promise<Findings> {
  if (trial.options.target.startsWith('s3://')) return runTrial(trial);
  return new Promise((resolve, reject) => {
    const child = forkCommand(['standby', 'status']);
    const failed = (): void =>
      reject(new FolkmootError('UNAVAILABLE', 'the process that tries it has given no answer', 'Try again.'));
    child.on('error', failed).on('close', failed);
    child.on('message', (outcome: Outcome) => {
      child.kill('SIGKILL');
      if ('findings' in outcome) resolve(outcome.findings);
      else reject(new FolkmootError(outcome.error.code, outcome.error.text, outcome.error.cure));
    });
    child.stderr?.resume();
    child.send(trial);
  });
}

/** The child. It is killed once it has answered, or when the node is gone. */
export async function serveTrial(): Promise<never> {
  if (process.send === undefined)
    throw new FolkmootError('OPTION_INVALID', '--supervised without an IPC channel', 'Leave it out.');
  process.once('disconnect', () => process.kill(process.pid, 'SIGKILL'));
  const [trial] = (await once(process, 'message')) as [Trial];
  const outcome: Outcome = await runTrial(trial).then(
    (findings) => ({ findings }),
    (error: unknown) => ({ error: describeError(error) }),
  );
  process.send(outcome);
  return new Promise(() => undefined);
}
